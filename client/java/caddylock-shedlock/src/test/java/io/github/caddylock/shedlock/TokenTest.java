package io.github.caddylock.shedlock;

import static io.github.caddylock.shedlock.CaddylockLockProvider.token;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;

import java.util.concurrent.CompletableFuture;
import net.javacrumbs.shedlock.core.SimpleLock;
import org.junit.jupiter.api.Test;

class TokenTest extends VirtualTimeFixture {
  @Test
  void nestedLocksHaveTheirOwnTokensUntilAnyThreadUnlocks() throws Exception {
    SimpleLock outer = provider.lock(config("outer", 1, 0)).orElseThrow();
    SimpleLock inner = provider.lock(config("inner", 1, 0)).orElseThrow();
    assertThat(token("outer")).isEqualTo(client.query("shedlock/outer").token());
    CompletableFuture.runAsync(outer::unlock).join();
    assertThatIllegalStateException().isThrownBy(() -> token("outer"));
    assertThat(token("inner")).isEqualTo(client.query("shedlock/inner").token());
    inner.unlock();
    assertThatIllegalStateException().isThrownBy(() -> token("inner"));
  }

  @Test
  void overdueTaskKeepsItsStaleToken() throws Exception {
    lockJob(1, 0);
    long stale = token("job");
    advance(2);
    CompletableFuture.runAsync(() -> lockJob(1, 0)).join();
    assertThat(token("job")).isEqualTo(stale).isLessThan(client.query("shedlock/job").token());
  }

  @Test
  void tokensOfAbandonedLocksDoNotPileUp() {
    ThreadTokens tokens = new ThreadTokens();
    for (int i = 0; i <= ThreadTokens.MAX_ENTRIES; i++) {
      tokens.add("job" + i, i);
    }
    assertThatIllegalStateException().isThrownBy(() -> tokens.find("job0"));
    assertThat(tokens.find("job1")).isEqualTo(1);
  }
}
