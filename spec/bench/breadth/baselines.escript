#!/usr/bin/env escript
%%! +S 1 +sbwt none +sbwtdcpu none +sbwtdio none +P 1000000
%% The baselines of processes.lua. Each line has the seconds of CPU time for an item, and the name of the row.
-module(baselines).
-mode(compile).
-export([main/1, init/1]).

main([Group, Size]) -> run(list_to_atom(Group), lists:seq(1, list_to_integer(Size))).

cpu() ->
    Files = filelib:wildcard("/proc/self/task/*/schedstat"),
    lists:sum([binary_to_integer(hd(binary:split(element(2, file:read_file(F)), <<" ">>))) || F <- Files]) / 1.0e9.

%% Calls Fun for each item, and subtracts the cost of reading the clock.
time(What, Items, Fun) ->
    cpu(),
    Before = cpu(),
    Began = cpu(),
    Results = lists:map(Fun, Items),
    Seconds = cpu() - Began - (Began - Before),
    io:format("~e ~s~n", [max(Seconds, 1.0e-5) / length(Items), What]),
    Results.

run(processes, Numbers) ->
    Pids = time("spawn", Numbers, fun(_) -> spawn(fun() -> receive never -> ok end end) end),
    Refs = time("monitor", Pids, fun(Pid) -> monitor(process, Pid) end),
    time("demonitor", Refs, fun(Ref) -> demonitor(Ref, [flush]) end),
    time("link", Pids, fun link/1),
    time("unlink", Pids, fun unlink/1);
run(timers, Numbers) ->
    Timers = time("send_after", Numbers, fun(I) -> erlang:send_after(60000 + I * 7919 rem 60000, self(), I) end),
    time("cancel_timer", Timers, fun erlang:cancel_timer/1);
run(supervisor, Numbers) ->
    {ok, Sup} = supervisor:start_link(?MODULE, supervisor),
    Start = {gen_server, start_link, [?MODULE, server, []]},
    time("start_child", Numbers, fun(I) -> {ok, _} = supervisor:start_child(Sup, #{id => I, start => Start}) end),
    time("count_children, a call", lists:seq(1, 10), fun(_) -> supervisor:count_children(Sup) end).

init(supervisor) -> {ok, {#{}, []}};
init(server) -> {ok, 0}.
