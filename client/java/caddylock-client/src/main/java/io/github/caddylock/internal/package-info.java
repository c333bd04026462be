/** Connects the callers' threads to the core. Not part of the API. */
package io.github.caddylock.internal;
