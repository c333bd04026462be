package docs

import (
	"regexp"
	"testing"
)

// Without this option, an acquire waits for a server in doubt, and its request occupies a worker meanwhile.
// The conformance suite shows that the option ends that wait in every language.
func TestRecipesForWebRequestsSetTheirUnavailableAfterTime(t *testing.T) {
	t.Parallel()
	var (
		servesRequests = regexp.MustCompile(`HttpRequest|FastAPI\(|Flask\(|expressApp|fastifyApp|http\.ResponseWriter|Mapping\(`)
		makesClient    = regexp.MustCompile(`from_env\(|[fF]romEnv(ironment)?\(|LockClient\.builder\(`)
		setsTime       = regexp.MustCompile(`(?i)unavailable_?after`)
	)
	recipes := 0
	for _, page := range markdownFiles(t, repository) {
		for _, block := range codeBlock.FindAllString(readFile(t, repository, page), -1) {
			if !servesRequests.MatchString(block) || !makesClient.MatchString(block) {
				continue
			}
			recipes++
			if !setsTime.MatchString(block) {
				t.Errorf("%s has a recipe whose requests wait out a power cut:\n%s", page, block)
			}
		}
	}
	if recipes == 0 {
		t.Error("found no recipe for web requests")
	}
}
