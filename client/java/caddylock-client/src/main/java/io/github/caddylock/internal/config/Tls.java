package io.github.caddylock.internal.config;

import java.io.IOException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.Security;
import java.security.cert.Certificate;
import java.util.List;
import java.util.function.Consumer;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SNIHostName;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;

/**
 * How to secure connections.
 *
 * @param serverName the name in the servers' certificates, or null for the host of each address
 */
public record Tls(Reloading<SSLContext> context, String serverName) {
  /** Explains a failure if {@link #lacksCurves} is true. */
  public static final String NO_CURVES = "this Java runtime lacks the module jdk.crypto.ec";

  /** Reports whether elliptic curves are missing. Before Java 22, jlink omits them by default. */
  public static boolean lacksCurves() {
    return Security.getProviders("KeyFactory.EC") == null;
  }

  /** Like {@link #load}, but a reload gives a new context if the files have changed. */
  public static Reloading<SSLContext> follow(
      Path ca, String caData, Path certificate, Path key, Consumer<String> warn) {
    Consumer<String> warnOnce = SecretFile.once(warn);
    Path[] files = {ca, certificate, key};
    return Reloading.from(
        new Unchanged<>(() -> load(ca, caData, certificate, key, warnOnce), files), warn, files);
  }

  /** Loads PEM files. Each may be null, and without any the JVM's default context applies. */
  public static SSLContext load(Path ca, Path certificate, Path key, Consumer<String> warn) {
    return load(ca, null, certificate, key, warn);
  }

  private static SSLContext load(
      Path ca, String caData, Path certificate, Path key, Consumer<String> warn) {
    try {
      TrustManager[] trusted = null;
      if (ca != null) {
        trusted = trust(Pem.certificates(ca));
      } else if (caData != null) {
        trusted = trust(Pem.decodeCertificates(caData));
      }
      if (trusted == null && certificate == null) {
        return SSLContext.getDefault();
      }
      SSLContext context = SSLContext.getInstance("TLS");
      context.init(certificate == null ? null : identity(certificate, key, warn), trusted, null);
      return context;
    } catch (GeneralSecurityException e) {
      throw new IllegalArgumentException("cannot set up TLS: " + e.getMessage(), e);
    } catch (IOException e) {
      throw new IllegalArgumentException("cannot read a TLS file: " + e, e);
    }
  }

  /** Returns an engine that verifies the server's name, which engines do not by default. */
  public SSLEngine newEngine(String address) throws SSLException {
    boolean unix = Addresses.isUnix(address);
    if (unix && serverName == null) {
      throw new SSLException("TLS on a Unix socket needs a server name");
    }
    String name =
        (serverName != null ? serverName : Addresses.host(address)).replaceFirst("\\.$", "");
    SSLEngine engine = context.current().createSSLEngine(name, unix ? 0 : Addresses.port(address));
    engine.setUseClientMode(true);
    SSLParameters parameters = engine.getSSLParameters();
    parameters.setEndpointIdentificationAlgorithm("HTTPS");
    if (!name.matches("[\\d.]+|.*[:_].*")) {
      // The JDK omits names without a dot, but Caddy picks its certificate by the name.
      parameters.setServerNames(List.of(new SNIHostName(name)));
    }
    engine.setSSLParameters(parameters);
    return engine;
  }

  private static TrustManager[] trust(Certificate[] authorities)
      throws GeneralSecurityException, IOException {
    KeyStore store = emptyStore();
    for (Certificate certificate : authorities) {
      store.setCertificateEntry("ca-" + store.size(), certificate);
    }
    TrustManagerFactory factory =
        TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    factory.init(store);
    return factory.getTrustManagers();
  }

  private static KeyManager[] identity(Path certificate, Path key, Consumer<String> warn)
      throws GeneralSecurityException, IOException {
    Certificate[] chain = Pem.certificates(certificate);
    SecretFile.check(key, warn);
    KeyStore store = emptyStore();
    char[] noPassword = {};
    store.setKeyEntry("client", Pem.privateKey(key, chain[0].getPublicKey()), noPassword, chain);
    KeyManagerFactory factory =
        KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
    factory.init(store, noPassword);
    return factory.getKeyManagers();
  }

  /** The store stays in memory, so the slow key derivation of PKCS #12 would protect nothing. */
  private static KeyStore emptyStore() throws GeneralSecurityException, IOException {
    KeyStore store = KeyStore.getInstance("JKS");
    store.load(null, null);
    return store;
  }
}
