import io.github.caddylock.LockClient;
import io.github.caddylock.LockException;
import io.github.caddylock.LockUnavailableException;
import java.time.Duration;
import org.apache.commons.logging.LogFactory;
import org.springframework.context.annotation.Bean;
import org.springframework.http.ResponseEntity;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.RestControllerAdvice;

@RestControllerAdvice
class Locking {
  @Bean
  static LockClient locks() {
    return LockClient.builder().environment(System.getenv())
        .unavailableAfter(Duration.ofSeconds(5)) // Requests must not wait out a power cut.
        .build();
  }

  @ExceptionHandler
  ResponseEntity<String> unavailable(LockException e) {
    if (e instanceof LockUnavailableException) {
      LogFactory.getLog(Locking.class).warn(e.getMessage());
      return ResponseEntity.status(503).body("Try again later.");
    }
    throw e; // An outage can also cause a loss, but then the work may have been done.
  }
}
