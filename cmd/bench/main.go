package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/pflag"
)

// A scenario answers one question about postraft.
type scenario struct {
	name     string
	measures string
	run      func(*bench)
}

var scenarios = []scenario{
	{"mail", "messages a second through smtpd(8) and cleanup(8), beside a minimal server, and lmdb with and without proxymap(8)", mail},
	{"site", "messages of 20 kB a second after adopt --apply, with content checks, beside local files, proxy:mysql: and the last release", site},
	{"domains", "messages a second while an alias or a domain is added each second, beside the last release", changingDomains},
	{"sql", "messages a second and queries for each, with seven SQL tables on a near and on a far server, beside plain Postfix", sqlSite},
	{"postfixadmin", "the same for a postfixadmin site after a default migration, with and without no_confirmation", postfixadminSite},
	{"fallback", "messages a second with fallback copies of seven SQL tables, beside proxy:mysql:", fallbackCopies},
	{"release", "replies, bounces and costs of a healthy SQL site, beside the last release and plain Postfix", release},
	{"idle", "load of an idle SQL site, and the time until a change reaches a source or a copy", idleSite},
	{"large", "memory and statements for the fallback copies of 200000 mailboxes", largeSite},
	{"alter", "slowest lookup of a plain Postfix while ALTER TABLE meets the first fill of 20000 mailboxes", alterDuringFill},
	{"soak", "memory of the agent of an SQL site during ten minutes of mail, changed rows and temporary entries", soak},
	{"propagation", "time until a change of one alias in 100000 has reached three relays, beside rsync(1) and postmap(1)", propagation},
	{"lookups", "lookups a second in a table of 100000 entries, beside the stock proxymap(8) over lmdb and a minimal server", lookups},
	{"patterns", "lookups a second in large cidr and pcre tables, beside the stock proxymap(8)", patterns},
	{"updates", "updates a second that two of three servers have on disk, beside etcd", updates},
	{"caches", "new clients of postscreen(8) and new addresses of verify(8) a second, with a distant leader, beside btree:", sharedCaches},
	{"import", "time to import a million lines into three agents, beside postmap(1), which makes one lmdb database", importTable},
	{"export", "time to export a million entries from a snapshot file, beside their import", exportSnapshot},
	{"memory", "memory of an agent whose table has a million entries", memory},
	{"restart", "time from the start of an agent with a million entries until it answers a lookup", restart},
	{"standby", "messages a second while the agent is stopped, beside the same relay with its agent", standbyMail},
	{"failover", "time without updates when the leader is killed, for a client of another agent", failover},
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "postraft-bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out io.Writer) error {
	if len(args) > 0 && args[0] == minimalCommand {
		return runMinimalServer(args[1:])
	}
	var o options
	flags := pflag.NewFlagSet("postraft-bench", pflag.ContinueOnError)
	only := flags.StringSlice("only", nil, "`names` of the scenarios to run (default all)")
	flags.IntVar(&o.rounds, "rounds", 5, "how often each figure is measured")
	flags.DurationVar(&o.time, "time", 1500*time.Millisecond, "how long lookups and updates are counted in each round")
	flags.IntVar(&o.messages, "messages", 3000, "how many messages are sent in each round; site and caches send a third of that")
	flags.IntVar(&o.mailboxes, "mailboxes", 20_000, "how many mailboxes an SQL site has; large has ten times that")
	flags.StringVar(&o.bin, "bin", "bin", "`directory` of the program postraft")
	flags.StringVar(&o.releaseBin, "release", "bin/release", "`directory` of the programs of the last release")
	flags.Usage = func() {
		fmt.Fprintf(out, "Usage: postraft-bench [flags]\n\nScenarios:\n")
		for _, s := range scenarios {
			fmt.Fprintf(out, "  %-13s%s\n", s.name, s.measures)
		}
		fmt.Fprintf(out, "\nFlags:\n%s", flags.FlagUsages())
	}
	if err := flags.Parse(args); errors.Is(err, pflag.ErrHelp) {
		return nil
	} else if err != nil {
		return err
	}
	if o.rounds < 1 || o.time <= 0 || o.messages < 1 || o.messages >= entries {
		return fmt.Errorf("--rounds, --time and --messages must be above 0, and --messages below %d", entries)
	}
	if o.mailboxes < minMailboxes {
		return fmt.Errorf("--mailboxes must be at least %d", minMailboxes)
	}
	for _, name := range append(*only, flags.Args()...) {
		if !slices.ContainsFunc(scenarios, func(s scenario) bool { return s.name == name }) || flags.NArg() > 0 {
			return fmt.Errorf("unknown scenario or argument %q; see --help", name)
		}
	}
	fmt.Fprintf(out, "%d processors (%s), which clients and servers share. Medians of %d rounds, in brackets the lowest and highest.\n",
		runtime.NumCPU(), processorModel(), o.rounds)
	fmt.Fprint(out, peerVersions())
	var failed []error
	for _, s := range scenarios {
		if len(*only) > 0 && !slices.Contains(*only, s.name) {
			continue
		}
		fmt.Fprintf(out, "\n%s: %s\n", s.name, s.measures)
		err := runScenario(s, &bench{options: o, scope: &scope{ctx: ctx}, out: out})
		if ctx.Err() != nil {
			return errors.New("interrupted")
		}
		if err != nil {
			fmt.Fprintf(out, "FAILED: %v\n", err)
			failed = append(failed, fmt.Errorf("%s failed", s.name))
		}
	}
	return errors.Join(failed...)
}
