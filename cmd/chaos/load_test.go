package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"postraft/dict/base/wait"
	"postraft/fsm"
)

// The tables of the load.
const (
	constTable  = "const"  // never changes
	logTable    = "log"    // each key is written once, and perhaps deleted once
	seqTable    = "seq"    // a few keys, which a single worker writes
	linTable    = "lin"    // a few keys, which many workers write and read
	importTable = "import" // replaced by imports
	savedTable  = "photo"  // restored from snapshots

	temporaryTable = "temporary" // entries that expire after some seconds
)

const constKeys = 1000

func constKey(i int) string   { return fmt.Sprintf("const-%04d@example.com", i) }
func constValue(i int) string { return fmt.Sprintf("value %d of a thousand", i) }

// A load has the workers that send requests during the whole run, and the models with which they check the answers.
type load struct {
	s       *site
	journal *journal
	order   *order
	lin     *history
	imports *imports
	digests *digests

	expiries expiries
}

// prepare creates the tables before the first fault.
func prepare(ctx context.Context, s *site) (*load, error) {
	l := &load{s: s, journal: newJournal(), order: newOrder(), lin: newHistory(s.record), imports: newImports(),
		digests: newDigests()}
	api := s.nodes[0].admin(30 * time.Second)
	if err := until(ctx, formTimeout, func() error {
		return api.ChangeTable(ctx,
			&fsm.Create{Table: constTable, Type: "hash"})
	}); err != nil {
		return nil, fmt.Errorf("create table %s: %w", constTable, err)
	}
	for _, name := range []string{logTable, seqTable, linTable, importTable, savedTable, temporaryTable} {
		if err := api.ChangeTable(ctx, &fsm.Create{Table: name, Type: "hash"}); err != nil {
			return nil, fmt.Errorf("create table %s: %w", name, err)
		}
	}
	err := importEntries(ctx, api, constTable, func(emit func(key, value string)) {
		for i := range constKeys {
			emit(constKey(i), constValue(i))
		}
	})
	if err != nil {
		return nil, fmt.Errorf("import table %s: %w", constTable, err)
	}
	return l, until(ctx, formTimeout, func() error { return l.serves(ctx) })
}

// run runs the workers until ctx ends.
func (l *load) run(ctx context.Context) {
	var workers sync.WaitGroup
	for _, n := range l.s.nodes {
		workers.Go(func() { l.askConstants(ctx, n) })
		workers.Go(func() { l.keepJournal(ctx, n) })
		workers.Go(func() { l.askStarted(ctx, n) })
		workers.Go(func() { l.readOrder(ctx, n) })
		workers.Go(func() { l.readImports(ctx, n) })
		workers.Go(func() { l.watchStatus(ctx, n) })
	}
	for i := range 6 {
		workers.Go(func() { l.useSharedKeys(ctx, i) })
	}
	for i := range 3 {
		workers.Go(func() { l.useTemporaryEntries(ctx, i) })
	}
	workers.Go(func() { l.writeOrder(ctx) })
	workers.Go(func() { l.readOrderConsistently(ctx) })
	workers.Go(func() { l.importGenerations(ctx) })
	workers.Go(func() { l.s.watchProcesses(ctx) })
	workers.Go(func() { l.s.writeBack(ctx) })
	workers.Wait()
}

// each calls request about every d until ctx ends. It pauses while healed compares the nodes.
func (l *load) each(ctx context.Context, d time.Duration, request func()) {
	for wait.Sleep(ctx, d/2+rand.N(d)) {
		l.s.gate.RLock()
		if ctx.Err() == nil {
			request()
		}
		l.s.gate.RUnlock()
	}
}

// askConstants checks I6: a key that always existed is found, with its value.
func (l *load) askConstants(ctx context.Context, n *node) {
	c := l.s.session(n, "constants")
	defer c.close()
	l.each(ctx, 40*time.Millisecond, func() {
		i := rand.IntN(constKeys)
		value, out := c.lookup(constTable, constKey(i))
		violate := func(format string, args ...any) {
			l.s.record.violate("I6", constTable, constKey(i), format, args...)
		}
		switch {
		case out == absent:
			violate("%s does not find %s, which was always there", n.name, constKey(i))
		case out == done && value != constValue(i):
			violate("%s finds %q for %s, which was always %q", n.name, value, constKey(i), constValue(i))
		}
	})
}

// watchStatus collects the digests of a node for I3, and checks the configuration that it knows.
func (l *load) watchStatus(ctx context.Context, n *node) {
	rounds := 0
	l.each(ctx, 400*time.Millisecond, func() {
		st, err := n.status(ctx)
		if err != nil {
			return
		}
		l.digests.note(l.s.record, n.name, st.Tables)
		l.checkVoters(n, st.Voters)
		if rounds++; rounds%8 == 0 {
			if members, err := n.admin(2 * time.Second).Members(ctx); err == nil {
				var voters []string
				for _, m := range members {
					if m.Role == "voter" {
						voters = append(voters, m.Name)
					}
				}
				l.checkVoters(n, voters)
			}
		}
	})
}

// checkVoters checks I11 for the configuration that a node knows.
func (l *load) checkVoters(n *node, voters []string) {
	l.s.record.checks.Add(1)
	seen := map[string]bool{}
	for _, v := range voters {
		if seen[v] {
			l.s.record.violate("I11", "", "", "%s has a configuration with two voters called %s: %v", n.name, v, voters)
		}
		seen[v] = true
	}
	if len(voters) > nodeCount {
		l.s.record.violate("I11", "", "", "%s has a configuration with more than %d voters: %v", n.name, nodeCount, voters)
	}
}
