"""The client's behaviour, without sockets, threads or clocks.

A module imports only those after it in this picture, even for types. It reaches upwards through
a callback, or through a small protocol that it declares.

    assembly     core > express
    locks        members > acquire > renewal > release > hold > caller
    requests     replay, queries, declare > request > operation
    routing      history, router > link > connection
    basics       context > identity > timers, wire

The shared state grows with the layers. A `Context` has the time and the ID, a `Session` adds the
routes and the operations, and a `Core` adds the locks.

A runner owns a `Core` and never enters it twice at once. It sets `Core.now`, then starts an
operation, feeds a connection or fires the timers. Afterwards it serves `Core.pool.changed` and
sleeps until `Core.timers.due`. A runner that starts operations through `Core.express` must also
call `Express.enrol` before it fires the timers or does anything else.
"""
