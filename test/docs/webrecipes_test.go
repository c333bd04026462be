package docs

import (
	"regexp"
	"strings"
	"testing"
)

// An acquire waits for a server in doubt, unless the client has an unavailable-after time. A request
// that occupies a worker meanwhile must give up early. One that waits in an event loop costs little,
// so giving up would only fail it.
func TestOnlyRecipesWhoseRequestsOccupyAWorkerGiveUpDuringAPowerCut(t *testing.T) {
	t.Parallel()
	var (
		occupiesWorker   = regexp.MustCompile(`HttpRequest|Flask\(|Mapping\(|@ExceptionHandler`)
		waitsInEventLoop = regexp.MustCompile(`FastAPI\(|expressApp|fastifyApp`)
		makesClient      = regexp.MustCompile(`from_env\(|[fF]romEnv(ironment)?\(|LockClient\.builder\(`)
		givesUpEarly     = regexp.MustCompile(`(?i)unavailable_?after(=5|: 5_?000|\(Duration\.ofSeconds\(5\))[,) ]`)
	)
	var withWorkers, withEventLoop int
	for _, page := range markdownFiles(t, repository) {
		for _, block := range codeBlock.FindAllString(readFile(t, repository, page), -1) {
			switch {
			case !makesClient.MatchString(block):
			case waitsInEventLoop.MatchString(block):
				withEventLoop++
				if givesUpEarly.MatchString(block) {
					t.Errorf("%s has a recipe that fails requests which could wait:\n%s", page, block)
				}
			case occupiesWorker.MatchString(block):
				withWorkers++
				if !givesUpEarly.MatchString(block) {
					t.Errorf("%s has a recipe whose workers wait out a power cut:\n%s", page, block)
				}
				if !strings.Contains(block, "503") {
					t.Errorf("%s has a recipe that does not answer an outage with 503:\n%s", page, block)
				}
			}
		}
	}
	if withWorkers == 0 || withEventLoop == 0 {
		t.Errorf("found %d recipes with workers and %d with an event loop; want some of each", withWorkers, withEventLoop)
	}
}
