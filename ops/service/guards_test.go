package service

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/postfix/catalog"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// guardedSite is the Sources, the Relays and the Usage of a site at which each guard has something to refuse. The table "synced" has a
// source, and local(8) reads the table "local".
type guardedSite struct {
	Sources
	noRelays
}

func (guardedSite) SourceOf(table string) (api.SourceState, bool) {
	return api.SourceState{}, table == "synced"
}

func (g guardedSite) Usage(context.Context) catalog.Usage { return g }

func (guardedSite) HasLocalAliasesIn(table string) bool { return table == "local" }

// guardedTables returns the permanent entries of that site, as the text of each table.
func guardedTables() map[string]string {
	return map[string]string{
		"aliases": "a@other.test x@other.test\nb@other.test x@other.test\nc@other.test x@other.test\n",
		"domains": "other.test OK\n",
		"mixed":   "other.test OK\nown.test x@other.test\n",
		"synced":  "a 1\n",
		"watched": "a 1\n",
		"local":   "a x\n",
		"edited":  "a 1\nb 1\n", // The entry a is changed after the apply.
	}
}

// texts is a Directory with the text of each table. Next empties it.
type texts map[string]string

func (d texts) Next() (string, io.Reader, error) {
	for name, text := range d {
		delete(d, name)
		return name, strings.NewReader(text), nil
	}
	return "", nil, io.EOF
}

// permanentChanges returns dry runs that change only permanent values. For each guard, one passes and one does not.
func permanentChanges(ctx context.Context, s *Service) map[string]func() error {
	operator, job := s.Session(auth.Operator()), s.Session(auth.Job())
	tenant := s.Session(auth.Holder(api.Token{Name: "desk", Write: true, Domains: []string{"own.test"}}))
	put := func(session *Session, table, key, value string) func() error {
		return func() error {
			op := &tables.WriteEntry{Table: table, Key: []byte(key), Value: []byte(value), Details: tables.Details{KeepTemporary: true}}
			_, err := session.Submit(ctx, op, WriteOptions{DryRun: true})
			return err
		}
	}
	replace := func(session *Session, table string, entries ...string) func() error {
		return func() error {
			request := ImportRequest{Table: table, WriteOptions: WriteOptions{DryRun: true}}
			_, err := session.ImportEntries(ctx, request, opstest.Pairs(entries...))
			return err
		}
	}
	apply := func(text string) func() error {
		return func() error {
			_, _, err := operator.Apply(ctx, texts{"edited": text}, ApplyRequest{DryRun: true})
			return err
		}
	}
	const x = "x@other.test"
	return map[string]func() error{
		"a tenant adds its domain":            put(tenant, "domains", "own.test", "OK"),
		"a tenant adds a bare alias":          put(tenant, "aliases", "own.test", "OK"),
		"a tenant overwrites a bare alias":    put(tenant, "mixed", "own.test", "OK"),
		"a job adds the first command":        replace(job, "local", "a", "|/bin/true"),
		"an edit of a synchronized table":     put(operator, "synced", "a", "2"),
		"an import into a synchronized table": replace(operator, "synced", "a", "2"),
		"an edit of a watched table":          put(operator, "watched", "a", "2"),
		"an import into a watched table":      replace(operator, "watched", "a", "2"),
		"an apply keeps an edit":              apply("a 2\nb 3\n"),
		"an apply reverts an edit":            apply("a 3\nb 1\n"),
		"an import changes a third":           replace(operator, "aliases", "a@other.test", "y", "b@other.test", x, "c@other.test", x),
		"an import under a reserved name":     replace(operator, "postraft.defer", "a", "1"),
		"an import deletes all":               replace(operator, "aliases"),
		"an import adds an empty value":       replace(operator, "domains", "other.test", ""),
	}
}

// TestGuards_IgnoreTemporaryEntries ensures for every guard that temporary entries do not change its verdict on permanent ones. They
// will expire, so they must neither hide a harmful change nor prevent a harmless one.
func TestGuards_IgnoreTemporaryEntries(t *testing.T) {
	want := guardVerdicts(t, func(string) []string { return nil }, "")
	for index := range standardGuards() {
		seen := map[bool]bool{}
		for decision, isRefused := range want {
			if decision.guard == index {
				seen[isRefused] = true
			}
		}
		if len(seen) != 2 {
			t.Errorf("guard %d always has the same verdict: add a case to permanentChanges", index)
		}
	}

	newKeys := func(string) []string {
		return strings.Fields("postmaster t1 t2 t3 t4 t5 t6 t7 t8")
	}
	existingKeys := func(text string) []string {
		var keys []string
		for line := range strings.Lines(text) {
			keys = append(keys, strings.Fields(line)[0])
		}
		return keys
	}
	for place, keysOf := range map[string]func(string) []string{"beside": newKeys, "over": existingKeys} {
		for _, value := range []string{"OK", "2", "|/bin/true"} {
			for decision, isRefused := range guardVerdicts(t, keysOf, value) {
				if isRefused != want[decision] {
					t.Errorf("with %q %s the permanent entries, %+v has the refusal %t", value, place, decision, isRefused)
				}
			}
		}
	}
}

// A guardDecision is one of the permanentChanges, and the index of a guard.
type guardDecision struct {
	change string
	guard  int
}

// guardVerdicts reports which guard refuses which change, after some keys of each of the guardedTables have got a temporary value.
func guardVerdicts(t *testing.T, keysOf func(text string) []string, value string) map[guardDecision]bool {
	verdicts := map[guardDecision]bool{}
	testkit.Simulate(t, func(t *testing.T) {
		node := opstest.NewNode(t, nil)
		s := New(Config{Node: node.Node, Sources: guardedSite{}, Relays: guardedSite{}, WatchedFiles: oneWatchedFile})
		if _, _, err := s.Session(auth.Operator()).Apply(t.Context(), texts(guardedTables()), ApplyRequest{Force: true}); err != nil {
			t.Fatal(err)
		}
		opstest.Execute(t, node, &tables.WriteEntry{Table: "edited", Key: []byte("a"), Value: []byte("2")})
		temporary := tables.Details{Expires: time.Now().Add(time.Hour)}
		for table, text := range guardedTables() {
			for _, key := range keysOf(text) {
				opstest.Execute(t, node, &tables.WriteEntry{Table: table, Key: []byte(key), Value: []byte(value), Details: temporary})
			}
		}

		for change, submit := range permanentChanges(t.Context(), s) {
			s.guards = []guard{func(r *inspection) error {
				for index, guard := range standardGuards() {
					verdicts[guardDecision{change: change, guard: index}] = guard(r) != nil
				}
				return nil
			}}
			if err := submit(); err != nil {
				t.Errorf("%s: %v", change, err)
			}
		}
	})
	return verdicts
}
