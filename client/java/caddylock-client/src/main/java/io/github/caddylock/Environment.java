package io.github.caddylock;

import io.github.caddylock.internal.config.ClientId;
import io.github.caddylock.internal.config.Text;
import java.io.File;
import java.nio.file.Path;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;

/** Applies the {@code LOCK_*} variables to a builder. An empty variable counts as unset. */
final class Environment {
  private static final String TOKEN = "LOCK_ACCESS_TOKEN";

  private final Map<String, String> variables;

  Environment(Map<String, String> variables) {
    this.variables = variables;
  }

  void applyTo(LockClientBuilder builder) {
    pass("LOCK_ADDR", builder::addresses);
    applyAccessToken(builder);
    // Scripts use LOCK_NAME for their own purposes, so an unusable name is not an error.
    value("LOCK_NAME").filter(ClientId::isName).ifPresent(builder::name);
    String tls = value("LOCK_TLS").orElse("");
    switch (tls.toLowerCase(Locale.ROOT)) {
      case "" -> applyTls(builder);
      case "true", "t", "1", "yes", "on" -> applyTls(builder.tls(true));
      case "false", "f", "0", "no", "off" -> builder.tls(false);
      default ->
          throw new IllegalArgumentException("LOCK_TLS is \"" + tls + "\"; write true or false");
    }
  }

  private void applyAccessToken(LockClientBuilder builder) {
    Optional<Path> file = value("LOCK_ACCESS_TOKEN_FILE").map(Path::of);
    if (file.isPresent() && !Text.value(TOKEN, variables.getOrDefault(TOKEN, "")).isEmpty()) {
      throw new IllegalArgumentException(
          "both LOCK_ACCESS_TOKEN and LOCK_ACCESS_TOKEN_FILE are set; set only one");
    }
    file.ifPresentOrElse(builder::accessTokenFile, () -> pass(TOKEN, builder::accessToken));
    builder.tokenWithheld = !variables.getOrDefault("LOCK_WITHHELD", "").isEmpty();
  }

  private void applyTls(LockClientBuilder builder) {
    applyCa(builder);
    value("LOCK_TLS_SERVER_NAME").ifPresent(builder::tlsServerName);
    Optional<Path> certificate = value("LOCK_TLS_CERT").map(Path::of);
    Optional<Path> key = value("LOCK_TLS_KEY").map(Path::of);
    if (certificate.isPresent() != key.isPresent()) {
      throw new IllegalArgumentException(
          "only one of LOCK_TLS_CERT and LOCK_TLS_KEY is set; set both");
    }
    certificate.ifPresent(file -> builder.tlsCertificate(file, key.get()));
  }

  /** Prefers a file that exists. The path in a team's client.env is from the operator's machine. */
  private void applyCa(LockClientBuilder builder) {
    Optional<String> file = value("LOCK_TLS_CA");
    Optional<String> data = value("LOCK_TLS_CA_DATA");
    // Unlike Path, File accepts a name that this system cannot spell.
    if (data.isPresent() && file.map(File::new).filter(File::exists).isEmpty()) {
      builder.tlsCaData(data.get());
    } else {
      file.map(Path::of).ifPresent(builder::tlsCa);
    }
  }

  private Optional<String> value(String name) {
    return Optional.ofNullable(variables.get(name))
        .map(text -> Text.checkNoSecret(name, Text.value(name, text)))
        .filter(text -> !text.isEmpty());
  }

  private void pass(String name, Consumer<String> setter) {
    try {
      Optional.ofNullable(variables.get(name)).filter(text -> !text.isEmpty()).ifPresent(setter);
    } catch (IllegalArgumentException invalid) {
      throw new IllegalArgumentException(name + ": " + invalid.getMessage());
    }
  }
}
