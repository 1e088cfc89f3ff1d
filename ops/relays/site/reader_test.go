package site_test

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/site"
	"postraft/ops/route"
)

// localTables gives a relay tables outside postraft. One of them also holds passwords.
const localTables = `canonical_maps = texthash:$config_directory/public texthash:$config_directory/private
  texthash:$config_directory/passwords regexp:$config_directory/rules static:x hash:$config_directory/missing
smtp_sasl_password_maps = texthash:$config_directory/passwords
mydestination = $config_directory/domains
`

// openGroup returns a reader for the first group of relays.
func (r *relay) openGroup() *site.Reader {
	view := r.View(r.t.Context())
	reader := view.Open(r.t.Context(), view.Groups[0].Members...)
	r.t.Cleanup(reader.Close)
	return reader
}

// TestReader_Failover ensures that all nodes ask the same relay, then the next one, and that no answer never means "not found".
func TestReader_Failover(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relays := startRelays(t, localTables, localTables, noPostfix)
		first, second, witness := relays[0], relays[1], relays[2]
		domains := fmt.Sprintf("%-32768s", "a.test") // the largest file that a profile includes
		for _, r := range relays[:2] {
			r.write("public", "k "+r.node.Name()+"\n"+r.node.Name()+"@a.test x\n")
			r.write("domains", domains)
		}
		settle()
		query := route.Query{Table: "texthash:" + first.path("public"), Key: "k"}
		wantAnswerOf := func(name string, asking []*relay) {
			t.Helper()
			for _, r := range asking {
				reader := r.openGroup()
				answer, lookupErr := reader.Tracer().Lookup(query)
				text, readErr := reader.Tracer().ReadFile(first.path("public"))
				addresses, listErr := reader.Addresses(query.Table, nil)
				if answer.Value != name || !strings.Contains(string(text), name) || !slices.Equal(addresses, []string{name + "@a.test"}) {
					t.Errorf("%s gets %+v, %q and %q: %v", r.node.Name(), answer, text, addresses, errors.Join(lookupErr, readErr, listErr))
				}
			}
		}
		wantAnswerOf("n1", relays)

		first.hangs.Store(true)
		began := time.Now()
		wantAnswerOf("n2", relays[1:])
		if took := time.Since(began); took < 3*time.Second || took > 4*time.Second {
			t.Errorf("two readers have waited for %v, want about 1.5 s each", took)
		}

		second.hangs.Store(true)
		reader := witness.openGroup()
		tracer := reader.Tracer()
		_, firstErr := tracer.Lookup(query)
		_, laterErr := tracer.Lookup(route.Query{Table: query.Table, Key: "other"})
		_, readErr := tracer.ReadFile(first.path("public"))
		_, listErr := reader.Addresses(query.Table, nil)
		for i, err := range []error{firstErr, laterErr, readErr, listErr} {
			if !strings.Contains(fmt.Sprint(err), "n1, n2") {
				t.Errorf("request %d without any relay: %v", i, err)
			}
		}
		if text, err := tracer.ReadFile(first.path("domains")); err != nil || string(text) != domains {
			t.Errorf("a file of the profile without any relay: %.20q, %v", text, err)
		}
		if !tracer.Exists(query.Table) {
			t.Error("a table counts as missing because no relay answers")
		}
	})
}

// TestReader_Batch ensures that lookups cost one request for each step of a chain, and that nothing is asked twice.
func TestReader_Batch(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relays := startRelays(t, localTables, noPostfix)
		owner := relays[0]
		owner.write("public", "a b\nb c\nx y\ny z\nlate v\n")
		table := "texthash:" + owner.path("public")
		reader := relays[1].openGroup()
		tracer := reader.Tracer()
		next := func(key string) string {
			answer, err := tracer.Lookup(route.Query{Table: table, Key: key})
			if err != nil {
				t.Fatal(err)
			}
			return cmp.Or(answer.Value, key)
		}
		for _, wantQuestions := range []int64{6, 0} {
			var ends string
			reader.Batch(func() { ends = next(next("a")) + next(next("x")) })
			if late := next("late"); ends != "cz" || late != "v" {
				t.Errorf("the chains end at %q, and a lookup after the batch finds %q", ends, late)
			}
			if !tracer.Exists(table) || tracer.Exists("hash:"+owner.path("missing")) {
				t.Error("want one table to exist, and the other not")
			}
			if _, err := tracer.ReadFile(owner.path("missing")); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("a missing file: %v", err)
			}
			if got := owner.questions.Swap(0); got != wantQuestions {
				t.Errorf("the relay was asked %d times, want %d", got, wantQuestions)
			}
		}
	})
}

// TestReader_LargeBatch ensures that a relay gets more time for many lookups, and looks them up in its own data directory.
func TestReader_LargeBatch(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		const mainCF = "canonical_maps = texthash:$data_directory/table\ndata_directory = "
		firstDir, secondDir := t.TempDir(), t.TempDir()
		hosttest.WriteOldFile(t, filepath.Join(secondDir, "table"), "199 last\n", 0o644)
		relays := startRelays(t, mainCF+firstDir, mainCF+secondDir, noPostfix)
		relays[0].hangs.Store(true)
		relays[1].delay.Store(int64(4 * time.Second))
		reader := relays[2].openGroup()
		var answer route.Answer
		var err error
		reader.Batch(func() {
			for i := range 200 {
				answer, err = reader.Tracer().Lookup(route.Query{Table: "texthash:" + firstDir + "/table", Key: strconv.Itoa(i)})
			}
		})
		if err != nil || answer.Value != "last" {
			t.Errorf("%+v, %v", answer, err)
		}
	})
}

// TestReader_Privacy ensures that a relay reveals no password table, no table that Postfix does not use, and no private file.
func TestReader_Privacy(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relays := startRelays(t, localTables, noPostfix)
		owner := relays[0]
		for name, mode := range map[string]os.FileMode{"passwords": 0o644, "unused": 0o644, "private": 0o640, "domains": 0o640} {
			hosttest.WriteOldFile(t, owner.path(name), "ann@a.test secret\n", mode)
		}
		settle()
		reader := relays[1].openGroup()
		for _, name := range []string{"passwords", "unused"} {
			if answer, err := reader.Tracer().Lookup(route.Query{Table: "texthash:" + owner.path(name), Key: "ann@a.test"}); err == nil {
				t.Errorf("a lookup in %s gives %+v", name, answer)
			}
		}
		for _, name := range []string{"passwords", "unused", "private"} {
			if addresses, err := reader.Addresses("texthash:"+owner.path(name), nil); err == nil {
				t.Errorf("%s lists %q", name, addresses)
			}
		}
		for _, name := range []string{"private", "domains"} {
			if text, err := reader.Tracer().ReadFile(owner.path(name)); err == nil {
				t.Errorf("%s reads %q", name, text)
			}
		}
	})
}

// TestReader_Addresses ensures that a relay lists whole addresses of the wanted domains, at most 500 of each.
func TestReader_Addresses(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		r := startRelays(t, localTables)[0]
		var text strings.Builder
		text.WriteString("ann@a.test x\nbob@sub.a.test x\neve@nota.test x\n@a.test x\nroot x\nline-without-value\n")
		for i := range 501 {
			fmt.Fprintf(&text, "u%d@large.test x\n", i)
		}
		r.write("public", text.String())
		table := "texthash:" + r.path("public")
		reader := r.openGroup()
		if got, err := reader.Addresses(table, []string{"a.test"}); !slices.Equal(got, []string{"ann@a.test", "bob@sub.a.test"}) {
			t.Errorf("one domain: %q, %v", got, err)
		}
		if got, err := reader.Addresses(table, nil); len(got) != 503 {
			t.Errorf("all domains: %d addresses, %v", len(got), err)
		}
		if got, err := reader.Addresses("regexp:"+r.path("rules"), nil); len(got) != 0 || err != nil {
			t.Errorf("rules: %q, %v", got, err)
		}
		for _, unlisted := range []string{"static:x", "hash:" + r.path("missing")} {
			if _, err := reader.Addresses(unlisted, nil); err == nil {
				t.Errorf("%s passes for an empty table", unlisted)
			}
		}
	})
}
