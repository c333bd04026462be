package io.github.caddylock.example;

/** The protected resource. A real one rejects tokens below the greatest that it has seen. */
interface Reports {
  void write(long token);
}
