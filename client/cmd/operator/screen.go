package operator

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	"github.com/mattn/go-runewidth"
	"golang.org/x/term"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// screen formats text for standard output.
type screen struct {
	out *os.File
	// program is the name of this program, for hints.
	program string
	// width and height are the terminal's size. They are 0 without a terminal, and nothing is
	// shortened then.
	width, height int
	colours       bool
}

func newScreen(sys *cli.System) *screen {
	fd := int(sys.Stdout.Fd())
	if !term.IsTerminal(fd) {
		return &screen{out: sys.Stdout, program: sys.Name}
	}
	width, height, err := term.GetSize(fd)
	if err != nil || width <= 0 {
		width, height = 80, 24
	}
	return &screen{sys.Stdout, sys.Name, width, height, sys.Getenv("NO_COLOR") == "" && sys.Getenv("TERM") != "dumb"}
}

// colour is an ANSI SGR parameter.
type colour string

const (
	plain  colour = ""
	strong colour = "1"
	red    colour = "31"
	green  colour = "32"
	yellow colour = "33"
	cyan   colour = "36"
)

func (s *screen) paint(c colour, text string) string {
	if !s.colours || c == plain {
		return text
	}
	return "\x1b[" + string(c) + "m" + text + "\x1b[0m"
}

// ANSI sequences that move the cursor home, and clear to the end of the line or the screen.
const (
	home       = "\x1b[H"
	clearRest  = "\x1b[K"
	clearBelow = "\x1b[J"
)

// wrap word-wraps uncoloured text to the terminal's width, if there is a terminal.
func (s *screen) wrap(text string) string {
	if s.width == 0 {
		return text
	}
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = wrapLine(line, s.width)
	}
	return strings.Join(lines, "\n")
}

// wrapLine breaks within a word only if that is longer than a line.
func wrapLine(line string, width int) string {
	var text strings.Builder
	used := 0
	for i, word := range strings.Split(line, " ") {
		switch length := runewidth.StringWidth(word); {
		case i == 0:
		case used+1+length <= width:
			text.WriteString(" ")
			used++
		default:
			text.WriteString("\n")
			used = 0
		}
		word = runewidth.Wrap(word, width)
		text.WriteString(word)
		used += runewidth.StringWidth(word[strings.LastIndex(word, "\n")+1:])
	}
	return text.String()
}

// print writes text. If the reader has closed the pipe, as "| head" does, it returns an error that
// ends the subcommand as SIGPIPE would.
func (s *screen) print(text string) error {
	switch _, err := s.out.WriteString(text); {
	case errors.Is(err, syscall.EPIPE):
		return &cli.SignalError{Signal: syscall.SIGPIPE}
	case err != nil:
		return fmt.Errorf("writing the output: %w", err)
	}
	return nil
}

// scrollUp moves the terminal's content into the scrollback, so that repaint does not erase it.
func (s *screen) scrollUp() { _, _ = s.out.WriteString(strings.Repeat("\n", s.height)) }

// repaint replaces the terminal's content with as much of text as fits. Without a terminal it just
// prints text.
func (s *screen) repaint(text string) error {
	if s.width == 0 {
		return s.print(text)
	}
	lines := strings.SplitAfter(text, "\n")
	lines = lines[:min(len(lines), max(1, s.height-1))]
	return s.print(home + strings.ReplaceAll(strings.Join(lines, ""), "\n", clearRest+"\n") + clearBelow)
}
