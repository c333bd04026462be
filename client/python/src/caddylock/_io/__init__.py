"""Sockets, threads and event loops for the core."""
