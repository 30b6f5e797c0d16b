#!/usr/bin/env escript
%%! +S 1 +sbwt none +sbwtdcpu none +sbwtdio none -setcookie none -kernel logger_level none net_ticktime 8
%% A client program for Khepri: a hidden Erlang node that calls the store's functions at the node of each request.

-spec main([string()]) -> ok.
main(_) ->
    io:setopts([binary, {encoding, unicode}]),
    #{~"id" := Id, ~"with" := #{~"cookie" := Cookie}} = Open = json:decode(io:get_line("")),
    {ok, _} = net_kernel:start(list_to_atom("client" ++ os:getpid() ++ "@127.0.0.1"), #{dist_listen => false}),
    erlang:set_cookie(binary_to_atom(Cookie)),
    reply(Id, #{type => ok, concurrent => true}),
    serve(Open, io:get_line("")).

-spec serve(map(), binary() | eof) -> ok.
serve(_, eof) -> ok;
serve(Open, Line) ->
    #{~"id" := Id} = Request = json:decode(Line),
    spawn(fun() -> reply(Id, try execute(Open, Request) catch _:Error -> answer(error, Error) end) end),
    serve(Open, io:get_line("")).

-spec reply(integer(), map()) -> ok.
reply(Id, Answer) -> io:put_chars([iolist_to_binary(json:encode(Answer#{id => Id})), $\n]).

-spec execute(map(), map()) -> map().
execute(#{~"nodes" := Nodes, ~"timeout_ms" := Timeout, ~"with" := #{~"reads" := Reads}}, #{~"f" := F, ~"node" := Name} = Request) ->
    [Host, _] = string:split(maps:get(Name, Nodes), ":"),
    Node = binary_to_atom(<<Name/binary, "@", Host/binary>>),
    [Key, Expected, Value] = [maps:get(Field, Request, none) || Field <- [~"key", ~"expected", ~"value"]],
    Deadline = {abs, erlang:monotonic_time(millisecond) + Timeout},
    Call = fun(Function, Arguments, Options) ->
        erpc:call(Node, khepri, Function, [khepri | Arguments] ++ [Options#{timeout => Timeout}], Deadline)
    end,
    Write = fun(Function, Arguments) -> erpc:call(Node, once, write, [Function, Arguments, Timeout], Deadline) end,
    answer(F, case F of
        ~"read" when Reads == ~"barrier" ->
            ok = Call(put, [[barrier], 0], #{reply_from => local}),
            Call(get_or, [[Key], null], #{favor => low_latency});
        ~"read" -> Call(get_or, [[Key], null], #{favor => binary_to_atom(Reads)});
        ~"write" -> Write(put, [[Key], Value]);
        ~"cas" -> Write(compare_and_swap, [[Key], Expected, Value]);
        ~"create" -> Write(create, [[Key], Value]);
        ~"delete" -> Write(delete, [[Key]]);
        ~"status" -> erpc:call(Node, ets, lookup_element, [ra_state, khepri, 2], Timeout)
    end).

-spec answer(binary() | error, term()) -> map().
answer(~"status", leader) -> #{type => ok, role => leader};
answer(~"status", _) -> #{type => ok, role => follower};
answer(~"read", {ok, Value}) -> #{type => ok, value => Value};
answer(_, ok) -> #{type => ok};
answer(F, {error, {khepri, Why, _}}) when F == ~"cas" orelse F == ~"create", Why == mismatching_node orelse Why == node_not_found ->
    #{type => mismatch};
answer(_, Error) -> #{type => unknown, error => unicode:characters_to_binary(io_lib:format("~0p", [Error]))}.
