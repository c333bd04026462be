package io.github.caddylock;

import io.github.caddylock.internal.Client;
import io.github.caddylock.internal.config.AccessToken;
import io.github.caddylock.internal.config.Addresses;
import io.github.caddylock.internal.config.ClientId;
import io.github.caddylock.internal.config.Durations;
import io.github.caddylock.internal.config.Reloading;
import io.github.caddylock.internal.config.Settings;
import io.github.caddylock.internal.config.Tls;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import javax.net.ssl.SSLContext;

/**
 * The settings of a {@link LockClient}. A later call overrides an earlier one. It is not
 * thread-safe.
 */
public final class LockClientBuilder {
  private static final long DEFAULT_TIME = TimeUnit.SECONDS.toNanos(5);

  /** Whether the enclosing {@code caddylock run} has kept its access token back. */
  boolean tokenWithheld;

  private List<String> addresses = List.of(Addresses.DEFAULT);
  private String name = ClientId.programName(System.getProperty("sun.java.command", ""));
  private String accessToken = "";
  private Path accessTokenFile;
  private Consumer<? super LockEvent> hook;
  private long pingInterval = DEFAULT_TIME;
  private long pingTimeout = DEFAULT_TIME;
  private long dialTimeout = DEFAULT_TIME;
  private long unavailableAfter = DEFAULT_TIME;
  private boolean dialTimeoutSet;
  private boolean unavailableAfterSet;
  private boolean shortenLeasesAtExit = true;
  private Logger logger;
  private boolean tls;
  private boolean tlsChosen;
  private SSLContext context;
  private Path ca;
  private String caData;
  private Path certificate;
  private Path key;
  private String serverName;

  LockClientBuilder() {}

  /**
   * Sets the nodes of one cluster. An address is {@code host:port}, a bare host (port 7301), or
   * {@code unix/} followed by a path. An argument may list several, separated by commas. The
   * default is {@code 127.0.0.1:7301}.
   */
  public LockClientBuilder addresses(String... addresses) {
    return addresses(Arrays.asList(addresses));
  }

  /** Like {@link #addresses(String...)}. */
  public LockClientBuilder addresses(Collection<String> addresses) {
    this.addresses = Addresses.parse(addresses);
    return this;
  }

  /**
   * Applies the variables of the command line: {@code LOCK_ADDR}, {@code LOCK_NAME}, {@code
   * LOCK_ACCESS_TOKEN}, {@code LOCK_ACCESS_TOKEN_FILE}, {@code LOCK_TLS}, {@code LOCK_TLS_CA},
   * {@code LOCK_TLS_CA_DATA}, {@code LOCK_TLS_CERT}, {@code LOCK_TLS_KEY} and {@code
   * LOCK_TLS_SERVER_NAME}. An unusable name is ignored.
   *
   * @param variables usually {@link System#getenv()}
   */
  public LockClientBuilder environment(Map<String, String> variables) {
    new Environment(variables).applyTo(this);
    return this;
  }

  /**
   * Names the client for operators and other clients. The default is the main class or jar. The
   * client adds the host, replaces unusual characters, and shortens both to 40 characters. Letters
   * outside ASCII give way to six digits of the name's hash.
   */
  public LockClientBuilder name(String name) {
    this.name = ClientId.checkName(name);
    return this;
  }

  /**
   * Authenticates the client for the server's access rules. Surrounding white space and quotes are
   * removed. Without TLS the token goes only to the loopback or a Unix socket, unless you call
   * {@code tls(false)}.
   */
  public LockClientBuilder accessToken(String token) {
    accessToken = AccessToken.parse(token);
    accessTokenFile = null;
    return this;
  }

  /**
   * Like {@link #accessToken}, from a file that is read for each new connection. Other users must
   * not be able to write it.
   */
  public LockClientBuilder accessTokenFile(Path file) {
    accessTokenFile = Objects.requireNonNull(file, "file");
    return this;
  }

  /**
   * Turns TLS on or off. Without further settings it uses the JVM's default trust and key stores.
   * The server's name is always verified.
   */
  public LockClientBuilder tls(boolean on) {
    tls = on;
    tlsChosen = true;
    return this;
  }

  /** Turns TLS on with a context of your own, in place of any PEM files. */
  public LockClientBuilder tls(SSLContext context) {
    this.context = Objects.requireNonNull(context, "context");
    return tls(true);
  }

  /** Turns TLS on, and trusts only the CA certificates in a PEM file. */
  public LockClientBuilder tlsCa(Path file) {
    ca = Objects.requireNonNull(file, "file");
    context = null;
    return tls(true);
  }

  /** Like {@link #tlsCa}, for the text of that file in base64. */
  void tlsCaData(String data) {
    ca = null;
    caData = data;
    context = null;
    tls = true;
  }

  /**
   * Turns TLS on with a client certificate from PEM files. The key is unencrypted PKCS #8, SEC 1 or
   * PKCS #1, and other users must not be able to write it.
   */
  public LockClientBuilder tlsCertificate(Path certificate, Path key) {
    this.certificate = Objects.requireNonNull(certificate, "certificate");
    this.key = Objects.requireNonNull(key, "key");
    context = null;
    return tls(true);
  }

  /**
   * Turns TLS on, and expects this name in the servers' certificates instead of the host dialled.
   */
  public LockClientBuilder tlsServerName(String name) {
    if (name.isBlank()) {
      throw new IllegalArgumentException(
          "the TLS server name is empty; write the name in the server's certificate");
    }
    serverName = name;
    return tls(true);
  }

  /**
   * Sets the time between pings, by default 5 seconds. Keep it well below the server's {@code
   * client_timeout}.
   */
  public LockClientBuilder pingInterval(Duration interval) {
    pingInterval = Durations.positive("ping interval", interval).toNanos();
    return this;
  }

  /** Sets how long a connection may be silent after a ping, by default 5 seconds. */
  public LockClientBuilder pingTimeout(Duration timeout) {
    pingTimeout = Durations.positive("ping timeout", timeout).toNanos();
    return this;
  }

  /**
   * Limits the dial, the TLS handshake and the first reply together, by default to 5 seconds, or to
   * 8 if the lookup of the host's name is slow. Unless the server is silent, up to 30 seconds of
   * the client's own work on the handshake do not count, because a new JVM with little CPU needs
   * several seconds for it.
   */
  public LockClientBuilder dialTimeout(Duration timeout) {
    dialTimeout = Durations.positive("dial timeout", timeout).toNanos();
    dialTimeoutSet = true;
    return this;
  }

  /**
   * Sets how long a call looks for a usable server, by default 5 seconds. Even with zero it makes
   * one attempt for each address. Unless you set it, an acquire also waits for a server that grants
   * nothing after a power cut, if its own wait covers that.
   */
  public LockClientBuilder unavailableAfter(Duration time) {
    unavailableAfter = Durations.notNegative("unavailable-after time", time).toNanos();
    unavailableAfterSet = true;
    return this;
  }

  /**
   * Sets whether the client renews its remaining locks with short leases while the JVM exits, as it
   * does by default. They then expire soon after the halt, but an outage during the shutdown also
   * loses them sooner.
   *
   * <p>A short lease is 2 seconds plus the time since the shutdown began. The exit waits up to 5
   * seconds for these renewals and for pending releases. Detached locks, locks without renewal and
   * at-least times are not affected.
   *
   * <p>If a shutdown hook closes the client, running work gets its full lease back while {@code
   * close} waits. The locks that remain afterwards get short leases again, and {@code close} waits
   * up to a second for the first of these renewals.
   */
  public LockClientBuilder shortenLeasesAtExit(boolean on) {
    shortenLeasesAtExit = on;
    return this;
  }

  /**
   * Sets a function that receives events for metrics and traces. It must be thread-safe and return
   * quickly. Its exceptions are logged.
   *
   * <p>The events of one lock arrive in order. Those of a blocking acquire arrive on the caller's
   * thread before the call returns, so a tracer finds the current span.
   */
  public LockClientBuilder hook(Consumer<? super LockEvent> hook) {
    this.hook = Objects.requireNonNull(hook, "hook");
    return this;
  }

  /** Replaces the system logger {@code io.github.caddylock}. */
  public LockClientBuilder logger(Logger logger) {
    this.logger = Objects.requireNonNull(logger, "logger");
    return this;
  }

  /**
   * Returns a client without waiting for a connection. It reads the TLS and token files now, and
   * again for each new connection.
   *
   * @throws IllegalArgumentException if the TLS settings or the files are unusable
   */
  public LockClient build() {
    Logger log = logger != null ? logger : System.getLogger(LockClient.class.getPackageName());
    Consumer<String> warn = message -> warn(log, message);
    Reloading<String> token =
        accessTokenFile == null
            ? Reloading.fixed(accessToken)
            : AccessToken.fromFile(accessTokenFile, warn);
    Settings settings =
        new Settings(
            Addresses.distinct(addresses, warn),
            ClientId.create(name, ClientId.hostName()),
            token,
            pingInterval,
            pingTimeout,
            dialTimeout,
            unavailableAfter,
            hook,
            dialTimeoutSet,
            unavailableAfterSet,
            !tls && !tlsChosen && !token.current().isEmpty(),
            tokenWithheld && token.current().isEmpty());
    return Client.open(settings, tls ? loadTls(warn) : null, log, shortenLeasesAtExit);
  }

  /** A file is also read again in the middle of a dial or a reply, which must go on. */
  private static void warn(Logger log, String message) {
    try {
      log.log(Level.WARNING, message);
    } catch (RuntimeException | Error unreported) {
      // There is no other place for the message.
    }
  }

  private Tls loadTls(Consumer<String> warn) {
    if (serverName == null && addresses.stream().anyMatch(Addresses::isUnix)) {
      throw new IllegalArgumentException(
          "TLS on a Unix socket needs a server name; set tlsServerName or LOCK_TLS_SERVER_NAME");
    }
    return new Tls(
        context != null ? Reloading.fixed(context) : Tls.follow(ca, caData, certificate, key, warn),
        serverName);
  }
}
