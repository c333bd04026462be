package io.github.caddylock.example;

import static org.assertj.core.api.Assertions.assertThat;

import io.github.caddylock.testserver.TestServer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The allowance for BlockHound in docs/use/java-client.md. */
class BlockHoundTest {
  @Test
  void theRecipeForAMonoWorksWithTheAllowance(@TempDir Path folder) throws Exception {
    Path output = folder.resolve("output");
    try (TestServer server = TestServer.start()) {
      Process program =
          new ProcessBuilder(
                  Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                  "-XX:TieredStopAtLevel=1",
                  "-XX:+AllowRedefinitionToAddDeleteMethods", // BlockHound requires it.
                  "-cp",
                  System.getProperty("java.class.path"),
                  BlockHoundProgram.class.getName(),
                  server.address())
              .redirectErrorStream(true)
              .redirectOutput(output.toFile())
              .start();
      try {
        program.waitFor(3, TimeUnit.MINUTES);
      } finally {
        program.destroyForcibly();
      }
      assertThat(program.waitFor()).as(Files.readString(output)).isZero();
    }
  }

  @Test
  void manualShowsThisAllowance() throws IOException {
    String page = Files.readString(Path.of("../../../docs/use/java-client.md"));
    Path source = Path.of("src/test/java/io/github/caddylock/example/BlockHoundProgram.java");
    String allowance = page.substring(page.indexOf("BlockHound.install")).split("```")[0];
    assertThat(Files.readString(source)).contains(allowance.indent(4));
  }
}
