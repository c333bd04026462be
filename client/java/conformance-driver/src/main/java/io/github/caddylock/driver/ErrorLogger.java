package io.github.caddylock.driver;

import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.ResourceBundle;

/** Prints only errors, which are bugs of the client and fail the scenario. */
final class ErrorLogger implements Logger {
  @Override
  public String getName() {
    return "driver";
  }

  @Override
  public boolean isLoggable(Level level) {
    return level == Level.ERROR;
  }

  @Override
  public void log(Level level, ResourceBundle bundle, String message, Throwable cause) {
    if (isLoggable(level)) {
      new AssertionError(message, cause).printStackTrace();
    }
  }

  @Override
  public void log(Level level, ResourceBundle bundle, String format, Object... arguments) {
    log(level, bundle, format, (Throwable) null);
  }
}
