/** Parses and validates settings by the rules of the command line. Not part of the API. */
package io.github.caddylock.internal.config;
