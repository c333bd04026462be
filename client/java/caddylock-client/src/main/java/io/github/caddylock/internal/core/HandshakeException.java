package io.github.caddylock.internal.core;

import java.io.IOException;
import java.net.ProtocolException;
import javax.net.ssl.SSLException;

/** An address accepted the connection, but TLS failed or no lock server answered. */
public final class HandshakeException extends IOException {
  private static final long serialVersionUID = 1L;

  /** Explains a failure before the first reply. */
  public HandshakeException(String message, IOException cause) {
    super(message, cause);
  }

  /** Reports whether a failure points to a wrong setting, which a longer wait does not mend. */
  static boolean suggestsWrongSetting(Exception failure) {
    return failure instanceof HandshakeException
        || failure instanceof SSLException
        || failure instanceof ProtocolException;
  }
}
