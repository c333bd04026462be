"""The client's behaviour, without sockets, threads or clocks.

A runner owns a `Core` and never enters it twice at once. It sets `Core.now`, then starts an
operation, feeds a connection or fires the timers. Afterwards it serves `Core.changed` and sleeps
until `Core.timers.due`.

    Acquire, Release, Renewal, ... -> Request -> Router -> Link -> Connection
"""
