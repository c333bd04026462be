/** Runs the core on sockets and threads. Not part of the API. */
package io.github.caddylock.internal.net;
