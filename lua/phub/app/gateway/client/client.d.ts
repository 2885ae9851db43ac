/** The public methods and the view of each actor type. `phub types` fills them in. */
export type Actors = Record<string, Untyped>;

/** The parameters of each list, by actor type. */
export type Lists = Record<string, Record<string, Record<string, Field | null | undefined>>>;

export type State = "idle" | "connecting" | "online" | "offline";

export interface Options {
  /**
   * A user's token, or the secret for a backend. A function is asked for each call, request and connection, and as views
   * arrive, so it should keep the token at hand. Its wait counts towards `timeout`. It returns undefined when nobody is signed in.
   */
  token?: string | (() => string | undefined | Promise<string | undefined>);
  /** The user's name, for a gateway without a secret. */
  user?: string;
  /** Gets each change of the connection's state, with the failure that has caused it. Default: warns in the console when offline. */
  onState?: (state: State, error?: PhubError) => void;
  /** Seconds for which the gateway keeps the key of a call. Default: 600, or a day for a key of your own. */
  keyLifetime?: number;
  /** Milliseconds for which a request is repeated. Default: five minutes. At most half of `keyLifetime`. */
  timeout?: number;
  /** Milliseconds without progress after which one attempt over HTTP is given up. Default: 15,000. */
  attemptTimeout?: number;
  /**
   * With "socket", calls and watches share one WebSocket, and the calls to one actor take effect in their order.
   * `view`, `list`, `find` and calls with `read` always use HTTP. Default: "http".
   */
  transport?: "http" | "socket";
  /** The class to use instead of the global WebSocket. That of the package ws works. */
  WebSocket?: new (url: string) => any;
}

export interface RequestOptions {
  timeout?: number;
  /** Stops waiting. A call may take effect nevertheless. */
  signal?: AbortSignal;
}

export interface CallOptions extends RequestOptions {
  /** The idempotency key. Default: a random one. */
  key?: string;
  /** For a reader: never has an unknown outcome, and sends a GET if a URL can carry the arguments unchanged. */
  read?: boolean;
}

export class PhubError extends Error {
  private constructor();
  /** The HTTP status, or 0 without a response. */
  status: number;
  /** The gateway's code, such as "refused", or "unknown_outcome", "unreachable", "user_changed" or "proxy_error". */
  code: string;
  /** Of a refusal. */
  reason?: any;
  details?: any;
  /** Of a call with an unknown outcome. Repeating the call with it is safe only within `keyLifetime`. */
  key?: string;
}

export interface EventHandlers {
  /** Gets what the actor emits from the first view on. `data` is null if the event has none. */
  onEvent?: (name: string, data: any) => void;
  /** Events may have been lost. After a reconnect, this is called once events arrive again. */
  onMissed?: () => void;
  /** The watch works again after an error, and `onView` has got the current view. */
  onRecovered?: () => void;
}

/**
 * The last `value` stays beside the error of an outage, and beside "loading" after the same user's claims have changed.
 * Any other error, another user, or an outage together with other claims removes it.
 */
export type Snapshot<Value> =
  | { readonly status: "loading"; readonly value?: Value; readonly error?: undefined }
  | { readonly status: "ready"; readonly value: Value; readonly error?: undefined }
  | { readonly status: "error"; readonly value?: Value; readonly error: PhubError };

/** A store for React's `useSyncExternalStore` and for Svelte. It watches while it has subscribers. */
export interface Live<Value> {
  /** Returns the same object until something changes. */
  getSnapshot: () => Snapshot<Value>;
  /** Calls the function now and after each change, and returns the function that stops. */
  subscribe: (subscriber: (snapshot: Snapshot<Value>) => void) => () => void;
  /** Reopens the watch. The snapshot includes every call that has been answered, or is an error. */
  refresh: () => Promise<Snapshot<Value>>;
}

/** Marks a method in `Actors` as a reader, which gives it `live`. */
export type Reader<F> = F & { isReader: true };

export interface Reference<View = any> {
  /** Calls a method, even one that is named like a member of this interface. */
  call(method: string, args?: object, options?: CallOptions): Promise<any>;
  /** The view, or null if the actor does not exist. */
  view(options?: RequestOptions): Promise<View | null>;
  /** Follows the view through reconnects, and returns the function that stops. */
  watch(onView: (view: View | null) => void, onError?: ((error: PhubError) => void) | null, handlers?: EventHandlers): () => void;
}

type Method<F> = F extends (args: infer Args) => infer Result
  ? Call<Args, Result> & (F extends { isReader: true } ? Watchable<Args, Result> : unknown)
  : never;

type Call<Args, Result> = {} extends Args
  ? (args?: Args, options?: CallOptions) => Promise<Result>
  : (args: Args, options?: CallOptions) => Promise<Result>;

interface Watchable<Args, Result> {
  /** The store of the reader's result, which is the same object for equal arguments. */
  live: {} extends Args ? (args?: Args) => Live<Result> : (args: Args) => Live<Result>;
}

type ViewOf<Type> = Type extends { view: infer View } ? View : any;

export type Actor<Type> = Reference<ViewOf<Type>> & { view: { live(): Live<ViewOf<Type> | null> } } & {
  [Name in Exclude<keyof Type, keyof Reference>]: Method<Type[Name]>;
};

export type Field = string | number | bigint | boolean;

export interface Page {
  rows: { name: string; fields: Record<string, Field> }[];
  /** `after` for the next page, or null on the last one. */
  next: string | null;
  /** The number of rows on all pages, if the list or the query has `count`. */
  count?: number;
}

export interface Query {
  /** A value or a bound that is `undefined` throws. To go without a condition, leave its key out. */
  where?: Record<string, Field | { from?: string | number | bigint; below?: string | number | bigint }>;
  /** A field, with "-" before it for descending order. */
  order?: string;
  select?: string[];
  limit?: number;
  after?: string | null;
  min_version?: number;
  count?: boolean;
}

type Untyped = Record<string, Reader<(args: any) => any>>;

export type Client<Types = Actors, Params = Lists> = {
  /** Refers to an actor, even if its type is named like a member of the client. */
  actor(type: string, name: string | number | bigint): Actor<Untyped>;
  /** Reads a page of a declared list. `params` may include `after` and `limit`. */
  list<Type extends keyof Params, Name extends keyof Params[Type]>(
    type: Type,
    list: Name,
    ...rest: {} extends Params[Type][Name]
      ? [params?: Params[Type][Name], options?: RequestOptions]
      : [params: Params[Type][Name], options?: RequestOptions]
  ): Promise<Page>;
  /** Runs any query. Only backends may. */
  find(type: string, query?: Query, options?: RequestOptions): Promise<Page>;
  /** Stops all watches, and closes the socket once the calls in progress have ended. */
  close(): void;
} & { [Type in keyof Types]: (name: string | number | bigint) => Actor<Types[Type]> };

/**
 * @param urls One gateway or several. Default: the one that has served this module, or under Vite the page's origin.
 * @example connect<{ wallet: { deposit(args: { amount: number }): true; view: { balance: number } } }>(url)
 */
export function connect<Types = Actors, Params = Lists>(
  urls?: string | URL | (string | URL)[],
  options?: Options,
): Client<Types, Params>;
