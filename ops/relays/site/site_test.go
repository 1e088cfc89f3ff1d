package site_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"postraft/cluster"
	"postraft/cluster/board"
	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/host/task"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/ops/tables"
)

// A relay is a node with its Site and the configuration directory of its Postfix.
type relay struct {
	*site.Site
	t    *testing.T
	node *clustertest.Node
	dir  string

	questions atomic.Int64 // that other nodes have asked
	delay     atomic.Int64 // of each answer, as a time.Duration
	hangs     atomic.Bool  // it does not answer them
}

// noPostfix stands for the main.cf of a node that has none.
const noPostfix = "-"

// startRelays starts one node for each text, which is added to hosttest.SiteMainCF. It must be called on the simulated clock.
func startRelays(t *testing.T, mainCFs ...string) []*relay {
	c := opstest.NewRelayCluster(t, len(mainCFs))
	var relays []*relay
	for i, node := range c.Nodes {
		r := &relay{t: t, node: node, dir: t.TempDir()}
		if mainCFs[i] != noPostfix {
			r.dir = hosttest.PostfixConfig(t, hosttest.SiteMainCF+mainCFs[i], hosttest.SiteMasterCF)
		}
		host := &mta.Host{}
		host.Configure(mta.Settings{ConfigDir: r.dir})
		posts := board.Open(node.Node, filepath.Join(c.TempDir(), "board"), slog.New(slog.DiscardHandler))
		mirrors := func() map[string]string {
			return map[string]string{"hash:" + r.path("mirror"): "local", "hash:" + r.path("copy"): "aliases"}
		}
		r.Site = site.New(site.Config{Node: node.Node, Board: posts, Postfix: host, Mirrors: mirrors})
		c.Handle(node, cluster.TopicBoard, posts.Answer)
		c.Handle(node, cluster.TopicRelay, r.answer)
		watch := func(ctx context.Context) { host.Run(ctx, &task.Warnings{Logger: slog.New(slog.DiscardHandler)}) }
		hosttest.RunJobs(t, watch, posts.Run, r.Run)
		relays = append(relays, r)
	}
	settle()
	return relays
}

// settle lets the simulated time pass in which a changed configuration must reach all nodes.
func settle() { time.Sleep(3500 * time.Millisecond) }

func (r *relay) answer(ctx context.Context, from string, question []byte) ([]byte, error) {
	r.questions.Add(1)
	time.Sleep(time.Duration(r.delay.Load()))
	if r.hangs.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	audit := func(ctx context.Context) (api.Review, error) {
		return api.Review{Notices: []string{r.node.Name()}}, ctx.Err()
	}
	return r.Handler(audit)(ctx, from, question)
}

func (r *relay) path(name string) string { return filepath.Join(r.dir, name) }

func (r *relay) write(name, text string) { hosttest.WriteOldFile(r.t, r.path(name), text, 0o644) }

// wantGroups compares the groups of a view with a text such as "n1+n2 n3".
func wantGroups(t *testing.T, view *site.View, want string) {
	t.Helper()
	var groups []string
	for _, group := range view.Describe().Groups {
		groups = append(groups, strings.Join(group.Nodes, "+"))
	}
	if got := strings.Join(groups, " "); got != want {
		t.Fatalf("the groups are %q, want %q: %+v", got, want, view.Describe())
	}
}

// TestSite_FollowsChanges ensures that a node without Postfix learns of each change that matters on another, and of its failure.
func TestSite_FollowsChanges(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		const mainCF = "mydestination = localhost $config_directory/domains\n"
		relays := startRelays(t, mainCF, mainCF, noPostfix)
		changing, witness := relays[1], relays[2]
		view := func() *site.View {
			settle()
			return witness.View(t.Context())
		}
		first := view()
		wantGroups(t, first, "n1+n2")
		if first != view() || first.LacksPostfix() || len(first.Servers()) != 3 || len(first.MembersOn(witness.node.ID())) != 0 {
			t.Errorf("the view is built again without a change, or is wrong: %+v", first.Describe())
		}

		changing.write("domains", "a.test\n")
		wantGroups(t, changing.View(t.Context()), "n1 n2") // A node sees its own change at once.
		if differences := view().Describe().Differences; len(differences) != 1 || differences[0].Values[1] != "a.test" {
			t.Errorf("the differences are %+v", differences)
		}
		relays[0].write("domains", "  a.test")
		wantGroups(t, view(), "n1+n2")

		// An approval matters only if a table lacks it.
		changing.write("main.cf", hosttest.SiteMainCF+mainCF+"proxy_write_maps = proxy:raft:unused\n")
		wantGroups(t, view(), "n1+n2")
		changing.write("main.cf", strings.Replace(hosttest.SiteMainCF, " $header_checks", "", 1)+mainCF)
		wantGroups(t, view(), "n1 n2")

		if err := os.Mkdir(witness.path("main.cf"), 0o755); err != nil {
			t.Fatal(err)
		}
		if unknown := view().Unknown; len(unknown) != 1 || unknown["n3"] == "" {
			t.Errorf("with an unreadable main.cf, the unknown relays are %q", unknown)
		}
		if err := os.Remove(witness.path("main.cf")); err != nil {
			t.Fatal(err)
		}
		if unknown := view().Unknown; len(unknown) != 0 {
			t.Errorf("after the repair, the unknown relays are %q", unknown)
		}

		changing.node.Kill()
		testkit.Eventually(t, "the relay is down, and keeps its configuration", func() error {
			if members := view().MembersOn(changing.node.ID()); len(members) != 1 || members[0].IsAlive || members[0].Name != "n2" {
				return fmt.Errorf("%+v", members)
			}
			return nil
		})
	})
}

// TestSite_FullView ensures that an instance without raft tables is described only on request, and only by a relay that has one.
func TestSite_FullView(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		stock := hosttest.PostfixConfig(t, "myhostname = out.example.com\n", "smtp inet n - n - - smtpd\n")
		relays := startRelays(t, "", "multi_instance_directories = "+stock+"\n")
		for _, r := range relays {
			wantGroups(t, r.FullView(t.Context()), "n1+n2 n2")
			wantGroups(t, r.View(t.Context()), "n1+n2")
		}
		if first, second := relays[0].questions.Load(), relays[1].questions.Load(); first != 0 || second != 1 {
			t.Errorf("the relays were asked %d and %d times", first, second)
		}
		review, err := relays[0].AskForAudit(t.Context(), relays[1].node.ID())
		if err != nil || !slices.Equal(review.Notices, []string{"n2"}) {
			t.Errorf("the audit of n2: %+v, %v", review, err)
		}

		relays[1].hangs.Store(true)
		wantGroups(t, relays[0].FullView(t.Context()), "n1+n2")
	})
}

// TestView_WithoutPostfix ensures that a cluster knows when it has no relay at all.
func TestView_WithoutPostfix(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		if view := startRelays(t, noPostfix)[0].View(t.Context()); !view.LacksPostfix() {
			t.Errorf("%+v", view.Describe())
		}
	})
}

// TestSite_UsesOfFile ensures that every node knows which files the Postfix of another one reads, however the file is named.
func TestSite_UsesOfFile(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relays := startRelays(t, "canonical_maps = proxy:hash:/srv/read\nproxy_read_maps = proxy:hash:/srv/approved\n", "")
		reader, other := relays[0].node.Name(), relays[1].node.Name()
		for _, test := range []struct {
			node, file string
			want       int
		}{
			{node: reader, file: "/srv/read", want: 1},
			{node: reader, file: "lmdb:/srv/read", want: 1},
			{node: reader, file: "/srv/approved"},
			{node: other, file: "/srv/read"},
		} {
			if uses := relays[1].UsesOfFile(test.node, test.file); len(uses) != test.want {
				t.Errorf("%s on %s has the uses %v, want %d", test.file, test.node, uses, test.want)
			}
		}
	})
}

// TestView_Roles ensures that the configuration of any relay decides what a table is for, and that its entries do otherwise.
func TestView_Roles(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		r := startRelays(t, "", "smtpd_restriction_classes = guests insiders\nguests = reject\nalias_maps = hash:$config_directory/mirror\n")[0]
		node := tables.Node{Node: r.node.Node}
		opstest.Import(t, node, "transport", opstest.Pairs("a@example.com", "b@example.com"))
		opstest.Import(t, node, "unused", opstest.Pairs("a@example.com", "b@example.com"))
		opstest.Alter(t, node, &fsm.Create{Table: "clients", Type: dict.TypeCIDR})
		view := r.View(t.Context())
		roles := view.Roles(node.FSM().State())

		isLike := func(a, b string) bool { return reflect.DeepEqual(roles.Of(a), roles.Of(b)) }
		if !isLike("unused", "aliases") || isLike("transport", "aliases") || !isLike("clients", "missing") || isLike("aliases", "missing") {
			t.Errorf("unused: %+v\ntransport: %+v\nclients: %+v", roles.Of("unused"), roles.Of("transport"), roles.Of("clients"))
		}
		if !roles.IsConfigured("local") || roles.IsConfigured("unused") || len(view.Uses("recipients")) != 1 {
			t.Errorf("the uses are %v, %v and %v", view.Uses("local"), view.Uses("unused"), view.Uses("recipients"))
		}
		if !slices.Equal(roles.RestrictionClasses, []string{"guests", "insiders"}) {
			t.Errorf("the restriction classes are %q", roles.RestrictionClasses)
		}
		if !view.HasLocalAliasesIn("local") || view.HasLocalAliasesIn("aliases") {
			t.Error("want local aliases only in the table whose mirror is in alias_maps")
		}
	})
}

// TestWithinDeadline ensures that a side task gets at most a third of the time of its request.
func TestWithinDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 9*time.Second)
		defer cancel()
		for budget, want := range map[time.Duration]time.Duration{time.Second: time.Second, time.Hour: 3 * time.Second} {
			if got := site.WithinDeadline(ctx, budget); got != want || site.WithinDeadline(t.Context(), budget) != budget {
				t.Errorf("%v is reduced to %v, want %v with the deadline and no reduction without", budget, got, want)
			}
		}
	})
}
