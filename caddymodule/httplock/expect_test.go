package httplock

import (
	"bufio"
	"testing"
)

// withheldBody ends the head of a request whose caller sends its body only after 100 Continue.
const withheldBody = "HOST\nExpect: 100-continue\nContent-Length: 1001\n\n"

func TestDirectiveRejectsRequestWithoutWaitingForWithheldBody(t *testing.T) {
	for _, option := range []string{"max_body 1000", "wait try", "max_requests 1"} {
		t.Run(option, func(t *testing.T) {
			l := newLab(t, "lock k {;"+option+";}")
			_, finish := l.hold("/")
			answers := bufio.NewReader(l.dial("POST / HTTP/1.1\n" + withheldBody))
			// The directive asks for a small body. It must not wait long for it while the key is held.
			if line, _ := answers.Peek(len("HTTP/1.1 100")); option == "wait try" && string(line) == "HTTP/1.1 100" {
				l.wantStatus(answers, 100)
			}
			l.wantStatus(answers, 429)
			finish()
		})
	}
}

func TestAPIRejectsRequestWithoutWaitingForWithheldBody(t *testing.T) {
	l := newLab(t, apiDirectives)
	for head, status := range map[string]int{
		"POST /locks/k?unknown=1 HTTP/1.1\n":                   400,
		"POST /locks/k HTTP/1.1\nSec-Fetch-Site: cross-site\n": 403,
		"PUT /locks/k HTTP/1.1\n":                              405,
	} {
		l.wantStatus(bufio.NewReader(l.dial(head+withheldBody)), status)
	}
}
