package review_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/board"
	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/check/review"
	"postraft/ops/host/task"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/source/sourcesync"
	"postraft/ops/staleness"
	"postraft/ops/tables"
)

// These tests run on the simulated clock.

// A relay is a node with the configuration directory of its Postfix, as one caller sees it.
type relay struct {
	*service.Session
	reviews
	t        *testing.T
	service  *service.Service
	reviewer *review.Reviewer
	cluster  *opstest.RelayCluster
	node     *clustertest.Node
	dir      string
	log      *opstest.Log

	sourceFails *atomic.Bool // makes the table "recipients" stale
}

type reviews = review.Session

// These stand for the main.cf of a node that has none, and of one whose configuration cannot be read.
const (
	noPostfix  = "-"
	unreadable = "?"
)

// startRelays starts one node for each text, which is added to hosttest.SiteMainCF. The tables have no problems.
func startRelays(t *testing.T, mainCFs ...string) []relay {
	c := opstest.NewRelayCluster(t, len(mainCFs))
	var relays []relay
	for i, node := range c.Nodes {
		r := relay{t: t, cluster: c, node: node, dir: t.TempDir(), log: &opstest.Log{}, sourceFails: &atomic.Bool{}}
		switch mainCFs[i] {
		case noPostfix:
		case unreadable:
			if err := os.Mkdir(filepath.Join(r.dir, "main.cf"), 0o755); err != nil {
				t.Fatal(err)
			}
		default:
			r.dir = hosttest.PostfixConfig(t, hosttest.SiteMainCF+mainCFs[i], hosttest.SiteMasterCF)
		}
		host := &mta.Host{}
		host.Configure(mta.Settings{ConfigDir: r.dir})
		logger := slog.New(slog.NewTextHandler(r.log, nil))
		posts := board.Open(node.Node, filepath.Join(c.TempDir(), "board"), logger)
		sources := sourcesync.New(sourcesync.Config{Logger: logger, Warnings: &task.Warnings{Logger: logger}})
		guard := staleness.New(staleness.Config{
			Node:         node.Node,
			Postfix:      host,
			StaleImports: r.staleImports,
			Mirrors:      func() map[string]string { return nil },
			Policy:       func() staleness.Policy { return staleness.Defer },
		})
		profiles := site.New(site.Config{Node: node.Node, Board: posts, Postfix: host})
		r.reviewer = review.New(review.Config{Node: tables.Node{Node: node.Node}, Site: profiles, Postfix: host, Logger: logger, Staleness: guard})
		r.service = service.New(service.Config{
			Node:     node.Node,
			Sources:  sources,
			Relays:   profiles,
			Advisers: []service.NewAdviser{r.reviewer.Advise},
		})
		c.Handle(node, cluster.TopicBoard, posts.Answer)
		c.Handle(node, cluster.TopicRelay, r.reviewer.RelayHandler())
		watch := func(ctx context.Context) { host.Run(ctx, &task.Warnings{Logger: logger}) }
		hosttest.RunJobs(t, watch, posts.Run, guard.Run, profiles.Run)
		relays = append(relays, r.as(auth.Operator()))
	}

	node := tables.Node{Node: c.Leader().Node}
	opstest.Import(t, node, "domains", opstest.Pairs("example.com", "OK", "other.example", "OK"))
	opstest.Import(t, node, "recipients", opstest.Pairs("ann@example.com", "OK", "bob@example.com", "OK", "eve@other.example", "OK"))
	opstest.Import(t, node, "aliases", opstest.Pairs("partner@other.example", "bob@example.com", "sales@example.com", "ann@example.com"))
	opstest.Import(t, node, "transport", opstest.Pairs("example.com", "smtp:[inside]", "other.example", "smtp:[inside]"))
	empty := map[string]fsm.TableType{"access": dict.TypeHash, "unused": dict.TypeHash, "clients": dict.TypeCIDR, "headers": dict.TypePCRE}
	for name, typ := range empty {
		opstest.Alter(t, node, &fsm.Create{Table: name, Type: typ})
	}
	time.Sleep(2500 * time.Millisecond) // All nodes get the tables and the configurations.
	return relays
}

func (r relay) staleImports() []api.StaleTable {
	if !r.sourceFails.Load() {
		return nil
	}
	return []api.StaleTable{{Table: "recipients", Reason: "its source fails", Since: time.Now()}}
}

func (r relay) as(caller auth.Caller) relay {
	r.Session = r.service.Session(caller)
	r.reviews = r.reviewer.Session(r.Session)
	return r
}

// asDelegate returns the relay as a token for the domain example.com sees it.
func (r relay) asDelegate() relay {
	return r.as(auth.Holder(api.Token{Name: "desk", Write: true, Domains: []string{"example.com"}}))
}

func (r relay) write(name, text string, mode os.FileMode) {
	hosttest.WriteOldFile(r.t, filepath.Join(r.dir, name), text, mode)
}

func (r relay) setPolicy(table string, policy dict.ProblemPolicy) {
	r.submit(&tables.AlterTable{Command: &fsm.Set{Table: table, Change: dict.SettingsChange{OnProblem: &policy}}})
}

// submit makes a change that must succeed.
func (r relay) submit(op tables.Operation) api.Review {
	r.t.Helper()
	return r.submitWith(op, service.WriteOptions{})
}

func (r relay) dryRun(op tables.Operation) api.Review {
	r.t.Helper()
	return r.submitWith(op, service.WriteOptions{DryRun: true})
}

func (r relay) submitWith(op tables.Operation, opts service.WriteOptions) api.Review {
	r.t.Helper()
	result, err := r.Submit(r.t.Context(), op, opts)
	if err != nil {
		r.t.Fatal(err)
	}
	return result.Review
}

// refusal returns the error of a change that must be refused for its problems.
func (r relay) refusal(op tables.Operation) *api.Error {
	r.t.Helper()
	result, err := r.Submit(r.t.Context(), op, service.WriteOptions{})
	if err == nil || api.Classify(err).Reason != api.ReasonProblems {
		r.t.Fatalf("%+v, %v; want a refusal because of problems", result.Review, err)
	}
	return api.Classify(err)
}

// beforeAnswers makes the relay call a function before it answers a question of another node.
func (r relay) beforeAnswers(hook func()) {
	r.cluster.Handle(r.node, cluster.TopicRelay, func(ctx context.Context, from string, question []byte) ([]byte, error) {
		hook()
		return r.reviewer.RelayHandler()(ctx, from, question)
	})
}

func alias(key, value string) *tables.WriteEntry {
	return &tables.WriteEntry{Table: "aliases", Key: []byte(key), Value: []byte(value)}
}

func removeRecipient(key string) *tables.WriteEntry {
	return &tables.WriteEntry{Table: "recipients", Key: []byte(key)}
}

// wantProblems compares the problems with sorted texts of the form "KIND KEY NODE...".
func wantProblems(t *testing.T, review api.Review, want ...string) {
	t.Helper()
	var got []string
	for _, problem := range review.Problems {
		words := append([]string{string(problem.Kind)}, strings.Fields(problem.Key)...)
		got = append(got, strings.Join(append(words, problem.NodeNames()...), " "))
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("the problems are %q, want %q: %+v", got, want, review.Problems)
	}
}

func wantNotices(t *testing.T, review api.Review, count int) {
	t.Helper()
	if len(review.Notices) != count {
		t.Errorf("the notices are %q, want %d", review.Notices, count)
	}
}
