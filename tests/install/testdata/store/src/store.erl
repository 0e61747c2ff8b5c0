%% A client sends one line. It gets all numbers for "all", and "ok" for a number that is now stored.
-module(store).
-export([start/2, stop/1]).

start(_, _) ->
    mnesia:change_table_copy_type(schema, node(), disc_copies),
    mnesia:create_table(records, [{disc_copies, [node()]}]),
    ok = mnesia:wait_for_tables([records], infinity),
    {ok, spawn_link(fun listen/0)}.

stop(_) -> ok.

listen() ->
    {ok, Port} = gen_tcp:listen(8080, [{packet, line}, {active, false}, {reuseaddr, true}]),
    accept(Port).

accept(Port) ->
    {ok, Client} = gen_tcp:accept(Port),
    case gen_tcp:recv(Client, 0, 2000) of
        {ok, Line} -> gen_tcp:send(Client, answer(string:trim(Line)));
        _ -> ok
    end,
    gen_tcp:close(Client),
    accept(Port).

answer("all") -> lists:join(" ", mnesia:dirty_all_keys(records));
answer(Number) ->
    {atomic, ok} = mnesia:transaction(fun() -> mnesia:write({records, Number, true}) end),
    "ok".
