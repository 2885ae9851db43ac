// Requests to the console's server.

export const session = {
  canWrite: false,
  cluster: undefined,
  application: undefined,
  types: [],
  // From the last pulse
  node: undefined,
  states: {}, // of the nodes, by name: see phub.presence.state
  hubs: [],
};

// Takes the token out of the address, so that a view's URL can be shared.
export function adoptToken() {
  const token = location.hash.match(/^#token=(\w+)$/)?.[1];
  if (!token) return;
  localStorage.setItem('token', token);
  history.replaceState(null, '', '#/');
}

export async function ask(name, body = {}, signal = undefined) {
  const headers = { Authorization: `Bearer ${localStorage.getItem('token')}` };
  const answer = await fetch(`/api/${name}`, { method: 'POST', headers, body: JSON.stringify(body), signal })
    .then(response => response.json())
    .catch(() => ({ error: { code: 'unreachable', message: 'The console does not answer. Is phub still running?' } }));
  if (answer.error) throw Object.assign(new Error(), answer.error);
  session.canWrite = answer.can_write;
  session.cluster = answer.cluster;
  return answer.result;
}
