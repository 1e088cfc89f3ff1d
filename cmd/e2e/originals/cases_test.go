package originals

// This file runs scripted cases. They share one pair of migrated relays, on which each has a table of its own.

import (
	"cmp"
	"slices"
	"testing"

	"postraft/dict/base/testkit"
)

// A script is one case. Its table starts with the entries that have the numbers from 1 to 4.
type script struct {
	name string
	kind string // empty means hash

	prepare func(*files) // runs on each relay before the migration; may be nil
	run     func(first, second *files)

	needsRelays bool // it affects the other tables too, and so must run alone
}

// TestScripts ensures that each habit has the effect that it has with plain Postfix, and that each accident is held.
func TestScripts(t *testing.T) {
	t.Parallel()
	scripts := slices.Concat(editScripts(), holdScripts())
	relays := newRelays(t, 2)
	for _, r := range relays {
		r.Agent.Args = append(r.Agent.Args, "--heartbeat-timeout", "2s") // "postraft merge" fails during an election.
	}
	for _, s := range scripts {
		k := kindNamed(cmp.Or(s.kind, "hash"))
		for _, r := range relays {
			f := r.addTable(k, k.numbered(4))
			if s.prepare != nil {
				s.prepare(f)
			}
		}
	}
	migrate(relays)

	for i, s := range scripts {
		t.Run(s.name, func(t *testing.T) {
			first := *relays[0].tables[i]
			second := *relays[1].tables[i]
			first.t = t
			second.t = t
			if first.builder == "" {
				testkit.Long(t) // Each version of a text takes five seconds to settle.
			}
			if !s.needsRelays {
				t.Parallel()
			}
			s.run(&first, &second)
		})
	}
}
