package io.github.caddylock.internal.config;

import static java.nio.charset.StandardCharsets.UTF_16;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.function.Consumer;

/** Reads access tokens. No message contains one. */
public final class AccessToken {
  private static final int MAX_FILE_BYTES = 64 << 10;

  private AccessToken() {}

  /** Returns the token in a text, which may also be the output of the access-token command. */
  public static String parse(String text) {
    return parse(text, "the access token");
  }

  /** Reads a file that contains a token. */
  public static Reloading<String> fromFile(Path file, Consumer<String> warn) {
    Consumer<String> warnOnce = SecretFile.once(warn);
    return Reloading.from(() -> read(file, warnOnce), warn, file);
  }

  private static String read(Path file, Consumer<String> warn) {
    try (InputStream in = Files.newInputStream(file)) {
      SecretFile.check(file, warn);
      byte[] bytes = in.readNBytes(MAX_FILE_BYTES);
      // PowerShell writes UTF-16 with a byte order mark.
      boolean wide = bytes.length > 0 && Byte.toUnsignedInt(bytes[0]) >= 0xfe;
      return parse(new String(bytes, wide ? UTF_16 : UTF_8), "the access token in " + file);
    } catch (IOException e) {
      throw new IllegalArgumentException(unreadable(file, e));
    }
  }

  private static String unreadable(Path file, IOException cause) {
    return file.toString().matches("[\\w-]{24,256}")
        ? "cannot read the access token file, whose name looks like a token; write a path"
        : "cannot read the access token file " + file + ": " + cause;
  }

  private static String parse(String text, String subject) {
    String token = Text.token("LOCK_ACCESS_TOKEN", text);
    if (!token.matches("\\p{Graph}{24,256}")) {
      int odd = token.codePoints().filter(c -> c > '~').findFirst().orElse(0);
      throw new IllegalArgumentException(
          subject
              + (odd == 0 ? " is invalid" : " has the character U+%04X".formatted(odd))
              + "; write 24 to 256 visible characters, as 'caddylock access-token'"
              + " prints them, and put # before other text");
    }
    return token;
  }
}
