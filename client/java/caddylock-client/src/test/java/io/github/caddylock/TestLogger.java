package io.github.caddylock;

import java.util.ResourceBundle;
import java.util.function.Consumer;

/** Passes each message to a handler, which may throw. */
public record TestLogger(Consumer<String> handler) implements System.Logger {
  @Override
  public String getName() {
    return "test";
  }

  @Override
  public boolean isLoggable(Level level) {
    return true;
  }

  @Override
  public void log(Level level, ResourceBundle bundle, String message, Throwable cause) {
    handler.accept(message);
  }

  @Override
  public void log(Level level, ResourceBundle bundle, String message, Object... arguments) {
    handler.accept(message);
  }
}
