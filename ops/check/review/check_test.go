package review_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

func (r relay) check(tables ...string) api.Review {
	r.t.Helper()
	review, err := r.Check(r.t.Context(), tables)
	if err != nil {
		r.t.Fatal(err)
	}
	return review
}

// TestCheck_Site ensures that every node finds the same problems, also in the files of another, and shows a token only its own.
func TestCheck_Site(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		const mainCF = "virtual_alias_maps = proxy:raft:aliases texthash:$config_directory/virtual\n"
		const inTable, inFile = "unknown-recipient typo@other.example n1 n2", "unknown-recipient file@example.com n2"
		relays := startRelays(t, mainCF, mainCF, noPostfix)
		r := relays[0]
		r.write("virtual", "", 0o644)
		relays[1].write("virtual", "file@example.com x@example.com\n", 0o644)
		r.node.Put("aliases", "typo@other.example", "y@other.example")
		r.cluster.Agree()
		for _, asked := range relays {
			wantProblems(t, asked.check(), inFile, inTable)
		}
		wantProblems(t, r.check("aliases"), inTable)
		wantProblems(t, r.check("transport"))
		wantProblems(t, r.check("unused"), "unchecked")
		if _, err := r.Check(t.Context(), []string{"missing"}); !errors.Is(err, dict.ErrNoTable) {
			t.Errorf("a table that nobody has or uses: %v", err)
		}

		reader := r.as(auth.Holder(api.Token{Name: "reader"}))
		wantProblems(t, reader.check(), inTable)
		wantNotices(t, reader.check(), 1)
		wantNotices(t, reader.check("aliases"), 0)
		wantProblems(t, r.asDelegate().check())
		wantNotices(t, r.asDelegate().check(), 0)

		relays[1].node.Kill()
		wantProblems(t, r.check(), "unchecked n2", inTable)
		r.submit(&tables.AlterTable{Command: &fsm.Drop{Table: "access"}})
		wantProblems(t, r.check("access"), "missing-table n1 n2")
	})
}

// TestCheck_Incomplete ensures that a check that could not see everything never passes for a clean one.
func TestCheck_Incomplete(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		wantProblems(t, startRelays(t, noPostfix)[0].check("aliases"), "unchecked")

		relays := startRelays(t, "", unreadable)
		r, broken := relays[0], relays[1]
		wantProblems(t, r.check(), "unchecked n2")
		if !strings.Contains(fmt.Sprint(r.check()), broken.dir) || strings.Contains(fmt.Sprint(r.asDelegate().check()), broken.dir) {
			t.Errorf("want the cause for an operator only: %+v and %+v", r.check(), r.asDelegate().check())
		}

		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		broken.beforeAnswers(cancel)
		if review, err := r.Check(ctx, nil); !api.HasKind(err, api.Retry) {
			t.Errorf("an interrupted check: %+v, %v", review, err)
		}
	})
}

// TestCheck_HealthySites ensures that a table which cannot be listed or read is a remark and no problem, and that local accounts are
// checked although no parameter names their table.
func TestCheck_HealthySites(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		r := startRelays(t, "transport_maps = proxy:raft:transport, ldap:routes\nvirtual_alias_maps = proxy:raft:aliases, randmap:{a}\n")[0]
		found := r.check()
		unchecked := len(found.Remarks) - len(found.Remarks.Faults())
		if len(found.Problems) > 0 || unchecked != 2 {
			t.Errorf("want remarks for the two tables: %+v", found)
		}
	})
	testkit.Simulate(t, func(t *testing.T) {
		r := startRelays(t, "mydestination = host.example\n")[0]
		r.write("master.cf", hosttest.SiteMasterCF+"local unix - n n - - local\n", 0o644)
		r.node.Put("aliases", "admin@example.com", "root@host.example")
		r.node.Put("aliases", "typo@example.com", "no-such-account@host.example")
		found := r.check()
		wantProblems(t, found, "unknown-recipient typo@example.com n1")
		if len(found.Remarks) > len(found.Remarks.Faults()) {
			t.Errorf("not everything was checked: %+v", found.Remarks)
		}
	})
}

// TestCheck_NamesRelays ensures that a message names up to four relays, unless the cluster is a single node.
func TestCheck_NamesRelays(t *testing.T) {
	for size, want := range map[int]string{1: "", 2: "n1, n2)", 4: "n1, n2, n3, n4)", 5: "n1, n2, n3 and 2 more relays)"} {
		testkit.Simulate(t, func(t *testing.T) {
			r := startRelays(t, make([]string, size)...)[0]
			ofChange := r.submit(alias("typo@example.com", "x@example.com"))
			for _, review := range []api.Review{ofChange, r.check("aliases")} {
				if len(review.Problems) != 1 {
					t.Fatalf("%d relays: %+v", size, review)
				}
				if _, named, _ := strings.Cut(review.Problems[0].Message, " (on "); named != want {
					t.Errorf("%d relays: %s", size, review.Problems[0].Message)
				}
			}
		})
	}
}
