package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/caddylock/caddylock/internal/load"
)

// A section is a part of the suite that -run can select.
type section struct {
	name    string
	groups  string // further names that select it
	measure func(*suite)
}

// sections lists everything that the suite measures. The group "docs" is the default.
var sections = []section{
	{"steady", "all docs", (*suite).steady},
	{"production", "all docs", (*suite).production},
	{"busy", "all docs", (*suite).busy},
	{"renewals", "all docs", (*suite).renewals},
	{"servers", "all docs", (*suite).servers},
	{"equal-safety", "all docs", (*suite).equalSafety},
	{"one-core", "all docs", (*suite).oneCore},
	{"memory", "all docs", (*suite).memory},
	{"idle", "all docs", (*suite).idle},
	{"idle-cluster", "all docs", (*suite).idleCluster},
	{"failover", "all docs", (*suite).failover},
	{"fleet", "all docs", (*suite).fleet},
	{"go", "all docs libraries", (*suite).goLibraries},
	{"python", "all docs libraries", func(s *suite) { s.librariesOf("python") }},
	{"typescript", "all docs libraries", func(s *suite) { s.librariesOf("typescript") }},
	{"java", "all docs libraries", func(s *suite) { s.librariesOf("java") }},
	{"go-blocks", "all docs blocks", (*suite).goBlocks},
	{"python-blocks", "all docs blocks", func(s *suite) { s.blocksOf("python") }},
	{"typescript-blocks", "all docs blocks", func(s *suite) { s.blocksOf("typescript") }},
	{"java-blocks", "all docs blocks", func(s *suite) { s.blocksOf("java") }},
	{"queues", "all docs", (*suite).queues},
	{"spread", "all docs spreads", (*suite).spread},
	{"sick-spread", "all docs spreads", (*suite).sickSpread},
	{"large-spread", "all docs spreads", (*suite).largeSpread},
	{"http", "all docs", (*suite).http},
	{"overload", "all docs", (*suite).overload},
	{"proxies", "all docs", (*suite).proxies},
	{"distant", "all docs", (*suite).distant},
	{"cores", "all", (*suite).cores},
	{"growth", "all docs", (*suite).growth},
	{"neighbours", "all", (*suite).neighbours},
	{"cold", "all", (*suite).cold},
	{"soak", "all", (*suite).soak},
}

// options holds the flags.
type options struct {
	sections        []section
	loads           []load.Workload
	only            *regexp.Regexp
	rounds, locks   int
	clients, quota  int
	slice, soakTime time.Duration
	server, against string
}

// suite is one run of the command.
type suite struct {
	options
	report
	ctx context.Context
	// order shuffles the turns.
	order *rand.Rand
	// root is the repository, and dir the directory for the files of this run.
	root, dir string
	// program is the server to measure. before is the server of -against, or "".
	program, before string
	// beforeRoot has the files of -against if that is a commit, and is "" otherwise.
	beforeRoot  string
	certificate *certificate
	// section is the name of the current section, and running holds its services.
	section string
	running []*service
}

func main() {
	// Linux kills a child when the thread that started it ends, so all start from the main thread.
	runtime.LockOSThread()
	// Go would adapt to the cores that apart leaves a process, but only after up to a second.
	runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	_ = os.Setenv("GOMAXPROCS", strconv.Itoa(runtime.GOMAXPROCS(0))) // The name and the value are valid.

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func parseFlags(args []string) (o options, err error) {
	flags := flag.NewFlagSet("bench", flag.ExitOnError)
	names := flags.String("run", "docs", "comma-separated `names` to measure: "+strings.Join(sectionNames(), ", ")+".\n"+
		"docs selects what the manual shows, and libraries and blocks its two tables of clients.\n"+
		"all adds cold (a new JVM with little CPU), cores (a model of larger machines),\n"+
		"neighbours (misbehaving clients) and soak (a long run)")
	skipped := flags.String("skip", "", "comma-separated `names` to leave out")
	loads := flags.String("loads", "1x1,64x1,8x64,contended64", "comma-separated `workloads`, named as in \"caddylock bench\"")
	only := flags.String("only", "", "in the tables of rates, in fleet and in spreads, measure only the rows whose names match this regular `expression`")
	flags.IntVar(&o.rounds, "rounds", 11, fmt.Sprintf("turns of each service; a turn of seconds is repeated at most %d times", minTurns))
	flags.DurationVar(&o.slice, "slice", 200*time.Millisecond, "length of a turn")
	flags.IntVar(&o.locks, "locks", 1_000_000, "held locks in memory and growth; renewals has a tenth as many, and idle a hundredth as many waiters")
	flags.IntVar(&o.clients, "clients", 2000, "clients in fleet")
	flags.IntVar(&o.quota, "quota", 100, "`percent` of a core that each node may use in fleet; less than 100 needs root")
	flags.DurationVar(&o.soakTime, "soak", 20*time.Minute, "length of soak")
	flags.StringVar(&o.server, "server", "", "measure this Caddy `binary or commit` instead of the working tree; a relative path begins at the repository")
	flags.StringVar(&o.against, "against", "", "compare with this Caddy `binary or commit` in place of the peers, and fail if a load is clearly slower")
	_ = flags.Parse(args) // It exits on an error.
	switch {
	case flags.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q; select measurements with -run", flags.Arg(0))
	case o.rounds < 1 || o.slice <= 0 || o.soakTime <= 0 || o.clients < 1:
		return o, errors.New("-rounds, -slice, -soak and -clients must be above 0")
	case o.quota < 1 || o.quota > 100:
		return o, fmt.Errorf("-quota is %d; write a percentage from 1 to 100", o.quota)
	case o.locks < 1000:
		return o, fmt.Errorf("-locks is %d; write at least 1000", o.locks)
	}
	o.only, err = regexp.Compile(*only)
	if err != nil {
		return o, fmt.Errorf("-only: %w", err)
	}
	for name := range strings.SplitSeq(*loads, ",") {
		w, err := load.ParseWorkload(name)
		if err != nil {
			return o, fmt.Errorf("-loads: %w", err)
		}
		o.loads = append(o.loads, w)
	}
	o.sections, err = selectSections(strings.FieldsFunc(*names, isComma), strings.FieldsFunc(*skipped, isComma))
	return o, err
}

func isComma(r rune) bool { return r == ',' }

func (s section) names() []string { return append(strings.Fields(s.groups), s.name) }

func sectionNames() (names []string) {
	for _, s := range sections {
		names = append(names, s.names()...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// selectSections returns the sections that have one of the wanted names, and none of the skipped.
func selectSections(wanted, skipped []string) (selected []section, err error) {
	for _, name := range slices.Concat(wanted, skipped) {
		if !slices.Contains(sectionNames(), name) {
			return nil, fmt.Errorf("there is no measurement %q; write some of %s", name, strings.Join(sectionNames(), ", "))
		}
	}
	for _, s := range sections {
		named := func(name string) bool { return slices.Contains(s.names(), name) }
		if slices.ContainsFunc(wanted, named) && !slices.ContainsFunc(skipped, named) {
			selected = append(selected, s)
		}
	}
	if selected == nil {
		return nil, errors.New("-run and -skip leave nothing to measure")
	}
	return selected, nil
}

// run measures the selected sections and prints the report, also after a failure or an interrupt.
func run(ctx context.Context, args []string, out io.Writer) (err error) {
	s := &suite{ctx: ctx, order: rand.New(rand.NewPCG(rand.Uint64(), 0))}
	if s.options, err = parseFlags(args); err != nil {
		return err
	}
	if runtime.GOOS != "linux" {
		return errors.New("the benchmarks need Linux")
	}
	if s.dir, err = os.MkdirTemp("", "bench"); err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(s.dir) }()
	if err := s.prepare(); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	for _, section := range s.sections {
		if ctx.Err() != nil {
			break
		}
		began := time.Now()
		s.section = section.name
		section.measure(s)
		s.stopServices()
		fmt.Fprintf(os.Stderr, "%s took %.0f s\n", section.name, time.Since(began).Seconds())
	}
	if s.against != "" {
		s.tables = slices.DeleteFunc(s.tables, func(t *table) bool { return t.title != changesTitle && t.title != fleetTitle })
	}
	s.print(out, s.describeMachine())
	if s.failures > 0 {
		return fmt.Errorf("%d measurements failed", s.failures)
	}
	return context.Cause(ctx)
}

// prepare builds the servers and makes their certificate.
func (s *suite) prepare() (err error) {
	if s.root, err = output(s.ctx, ".", "go", "list", "-m", "-f", "{{.Dir}}", rootModule); err != nil {
		return fmt.Errorf("finding the repository; run \"go run -C test/bench .\" in it: %w", err)
	}
	s.program, _, err = s.buildServer(s.server)
	if err != nil {
		return err
	}
	if s.against != "" {
		s.before, s.beforeRoot, err = s.buildServer(s.against)
		if err != nil {
			return err
		}
	}
	s.certificate, err = newCertificate(s.dir)
	return err
}
