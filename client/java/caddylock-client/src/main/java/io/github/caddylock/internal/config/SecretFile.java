package io.github.caddylock.internal.config;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;

/** Checks the permissions of a private key or an access token. */
final class SecretFile {
  private static final int WRITE = 0222;
  private static final int READ = 0444;
  private static final int GROUP = 0070;
  private static final int WORLD = 0007;
  private static final int STICKY = 01000;

  private SecretFile() {}

  /**
   * Rejects a file that other users can write, because they could choose this client's identity.
   * Warns if they can read it.
   */
  static void check(Path file, Consumer<String> warn) throws IOException {
    if (!file.getFileSystem().supportedFileAttributeViews().contains("unix")
        || !Files.isRegularFile(file)
        || isOnReadOnlyMount(file)) {
      return;
    }
    boolean own = Files.getOwner(file).getName().equals(System.getProperty("user.name"));
    if ((rightsOfOthers(file) & WRITE) != 0) {
      throw new IllegalArgumentException(
          "other users can write %s; run chmod %s on it".formatted(file, own ? "600" : "go-w"));
    }
    for (Path directory :
        List.of(file.toAbsolutePath().getParent(), file.toRealPath().getParent())) {
      if ((attribute(directory, "mode") & STICKY) == 0
          && (rightsOfOthers(directory) & WRITE) != 0) {
        throw new IllegalArgumentException(
            "other users can replace " + file + "; run chmod go-w on " + directory);
      }
    }
    // Kubernetes mounts secrets as links to readable files, in containers without other users.
    if (!Files.isSymbolicLink(file)
        && (rightsOfOthers(file) & READ & (own ? GROUP | WORLD : WORLD)) != 0) {
      warn.accept("other users can read " + file + "; restrict it with chmod");
    }
  }

  /** Returns a consumer that drops repeated warnings, for a file that is read again and again. */
  static Consumer<String> once(Consumer<String> warn) {
    Set<String> seen = ConcurrentHashMap.newKeySet();
    return message -> {
      if (seen.add(message)) {
        warn.accept(message);
      }
    };
  }

  private static boolean isOnReadOnlyMount(Path file) {
    try {
      return Files.getFileStore(file).isReadOnly();
    } catch (IOException noMountTable) {
      return false;
    }
  }

  /** A group with the owner's ID counts as that user's private group. */
  private static int rightsOfOthers(Path path) throws IOException {
    return attribute(path, "mode")
        & (attribute(path, "uid") == attribute(path, "gid") ? WORLD : GROUP | WORLD);
  }

  private static int attribute(Path path, String name) throws IOException {
    return (Integer) Files.getAttribute(path, "unix:" + name);
  }
}
