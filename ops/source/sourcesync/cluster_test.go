package sourcesync_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/board"
	"postraft/cluster/clustertest"
	"postraft/cluster/store"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/host/task"
	"postraft/ops/service"
	"postraft/ops/source"
	"postraft/ops/source/sourcesync"
	"postraft/ops/source/sourcetest"
	"postraft/ops/tables"
)

// A site is a cluster on the simulated clock. Unless it has a database, the source of its table "t" is a script, whose credential
// names the node that runs it. The script waits for nothing, so the clock only stands still while it runs.
type site struct {
	*testing.T
	*clustertest.Cluster
	dir    string
	agents sync.Map                     // of *agent, by node name
	starts map[*clustertest.Node]func() // how each agent was last started

	hasOriginals   bool        // Postfix asks the server of each source first
	dropsQuestions atomic.Bool // no node answers a question about sources

	database *sourcetest.Database // see simulateDatabase
	server   *sourcetest.Server   // db1
	replica  *sourcetest.Server   // db2
	tables   map[string]sourcesync.Table
}

// script fails while its node is blocked. Otherwise it counts the read, and prints the file that its first argument names,
// or the node's own replica of it.
const script = `#!/bin/sh
cd "${0%/*}"
node=${2#--password=secret-of-}
[ ! -e "blocked-$node" ] || { echo "no access with ${2#*=}" >&2; exit 1; }
printf . >>"reads-$node"
[ ! -e "$1-$node" ] || exec cat "$1-$node"
exec cat "$1"
`

const interval = 5 * time.Second

// An agent is what a node runs of the real one.
type agent struct {
	*sourcesync.Syncer
	service     *service.Service
	warnings    *task.Warnings
	board       *board.Board
	coordinator *sourcesync.Coordinator // likewise
	stop        func()
}

func newSite(t *testing.T, size int) *site {
	s := &site{T: t, dir: t.TempDir(), starts: map[*clustertest.Node]func(){}, tables: map[string]sourcesync.Table{}}
	s.write("script", script)
	s.write("a", "k a\n")
	s.write("b", "k b\n")
	// A single node gets the usual heartbeat too, because a fast one costs processor time in each simulated minute.
	s.Cluster = clustertest.New(t, size, clustertest.Growing, func(cfg *cluster.Config) {
		name := cfg.Name
		cfg.Handlers = map[cluster.Topic]cluster.Handler{}
		for _, topic := range []cluster.Topic{cluster.TopicBoard, cluster.TopicSources} {
			cfg.Handlers[topic] = func(ctx context.Context, from string, question []byte) ([]byte, error) {
				return s.answer(ctx, name, topic, from, question)
			}
		}
	})
	s.awaitClusterID()
	return s
}

// awaitClusterID waits until all nodes have saved the id of the cluster, which takes a second. A node that restarts without it and is then
// elected chooses another id. That changes the digests of all sources, so that no standby can replace a lost reader.
func (s *site) awaitClusterID() {
	for _, node := range s.Nodes {
		s.Eventually(node.Name()+" has saved the id of the cluster", func() error {
			_, err := os.Stat(store.Dir(node.Config.DataDir).Path(store.ClusterFile))
			return err
		})
	}
}

func (s *site) answer(ctx context.Context, name string, topic cluster.Topic, from string, question []byte) ([]byte, error) {
	value, isRunning := s.agents.Load(name)
	if !isRunning {
		return nil, cluster.ErrClosed
	}
	a := value.(*agent)
	if strings.Contains(string(question), "secret-of") {
		s.Errorf("%s has sent a password: %s", from, question)
	}
	if topic == cluster.TopicBoard {
		return a.board.Answer(ctx, from, question)
	}
	if s.dropsQuestions.Load() {
		return nil, cluster.ErrClosed
	}
	return a.coordinator.Answer(ctx, from, question)
}

func (s *site) write(name, text string) {
	s.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o700); err != nil {
		s.Fatal(err)
	}
}

func (s *site) block(node *clustertest.Node) {
	s.write("blocked-"+node.Name(), "")
}

func (s *site) unblock(node *clustertest.Node) {
	if err := os.Remove(filepath.Join(s.dir, "blocked-"+node.Name())); err != nil {
		s.Fatal(err)
	}
}

// definition returns the sources of a node that reads the named file. An empty name means none.
func (s *site) definition(node *clustertest.Node, file string) []sourcesync.Table {
	if file == "" {
		return nil
	}
	setting := fmt.Sprintf("command:%s/script %s --password=secret-of-%s", s.dir, file, node.Name())
	from, err := source.Parse(setting)
	if err != nil {
		s.Fatal(err)
	}
	return []sourcesync.Table{{Table: "t", Source: from, Setting: setting, Every: interval}}
}

func (s *site) newAgent(node *clustertest.Node, sources []sourcesync.Table) *agent {
	logger := slog.New(slog.DiscardHandler)
	a := &agent{warnings: &task.Warnings{Logger: logger}}
	a.Syncer = sourcesync.New(sourcesync.Config{
		Tables:      sources,
		Logger:      logger,
		Warnings:    a.warnings,
		HasOriginal: func(string) bool { return s.hasOriginals },
	})
	a.service = service.New(service.Config{Node: node.Node, Sources: a.Syncer, Logger: logger})
	return a
}

func (s *site) run(node *clustertest.Node, a *agent, jobs ...func(context.Context)) {
	ctx, cancel := context.WithCancel(s.Context())
	var running sync.WaitGroup
	for _, job := range jobs {
		running.Go(func() { job(ctx) })
	}
	a.stop = func() {
		cancel()
		running.Wait()
	}
	s.Cleanup(a.stop)
	s.agents.Store(node.Name(), a)
}

func (s *site) start(node *clustertest.Node, file string, watched ...cluster.WatchedFile) {
	s.startWith(node, s.definition(node, file), watched...)
}

// startWith starts an agent that has its sources from the beginning, as the real one does. If they were configured afterwards, the
// leader could see a node without them, and forget that it was their reader.
func (s *site) startWith(node *clustertest.Node, sources []sourcesync.Table, watched ...cluster.WatchedFile) {
	s.starts[node] = func() { s.startWith(node, sources, watched...) }
	a := s.newAgent(node, sources)
	a.SetWatchedFiles(watched)
	a.board = board.Open(node.Node, filepath.Join(s.dir, "board-"+node.Name()), slog.New(slog.DiscardHandler))
	a.coordinator = a.Join(a.service, a.board)
	s.run(node, a, a.board.Run, a.coordinator.Run, a.updateLags(sources))
}

// updateLags returns the job with which the real agent tells its tracker whether the syncs work.
func (a *agent) updateLags(sources []sourcesync.Table) func(context.Context) {
	return func(ctx context.Context) {
		task.Every(ctx, time.Second, func() {
			for _, table := range sources {
				a.Lags().UpdateSyncState(table.Table)
			}
		})
	}
}

func (s *site) agent(node *clustertest.Node) *agent {
	a, _ := s.agents.Load(node.Name())
	return a.(*agent)
}

func (s *site) kill(node *clustertest.Node) {
	s.agent(node).stop()
	s.agents.Delete(node.Name())
	node.Kill()
}

// restart starts a killed node, and its agent as that was last started.
func (s *site) restart(node *clustertest.Node) {
	node.Start()
	s.starts[node]()
}

func (s *site) elect(node *clustertest.Node) {
	s.Eventually(node.Name()+" leads", func() error {
		if s.Leader() == node {
			return nil
		}
		return errors.Join(errors.New("another node leads"), node.TransferLeader(s.Context(), node.Name()))
	})
}

// awaitSoleReader waits until a node is the reader, and checks that for a while it is the only one that reads.
func (s *site) awaitSoleReader(reader *clustertest.Node) {
	s.Helper()
	s.Eventually(reader.Name()+" is the reader", func() error {
		states := s.agent(reader).AskStates(s.Context())
		if len(states) != 1 || states[0].Reader != reader.Name() || states[0].Error != "" || states[0].Read.IsZero() {
			return fmt.Errorf("%+v", states)
		}
		return nil
	})
	time.Sleep(2 * time.Second)
	for name, count := range s.countReads(2 * interval) {
		if name == reader.Name() && (count < 1 || count > 3) || name != reader.Name() && count != 0 {
			s.Errorf("%s has read %d times, and %s is the reader", name, count, reader.Name())
		}
	}
}

// countReads returns how often each node reads the source within a period.
func (s *site) countReads(period time.Duration) map[string]int {
	for _, node := range s.Nodes {
		s.write("reads-"+node.Name(), "")
	}
	time.Sleep(period)
	counts := map[string]int{}
	for _, node := range s.Nodes {
		text, err := os.ReadFile(filepath.Join(s.dir, "reads-"+node.Name()))
		if err != nil {
			s.Fatal(err)
		}
		counts[node.Name()] = len(text)
	}
	return counts
}

// allReport waits until every running node has a warning and a problem with the text, or none at all if it is empty.
func (s *site) allReport(text string) {
	s.Helper()
	for name, value := range s.agents.Range {
		a := value.(*agent)
		s.Eventually(fmt.Sprintf("%s reports %q", name, text), func() error {
			warnings, problems := strings.Join(a.warnings.Texts(), "\n"), a.Problems()
			if text == "" && warnings == "" && len(problems) == 0 {
				return nil
			}
			if text != "" && strings.Contains(warnings, text) && strings.Contains(fmt.Sprint(problems), text) &&
				problems[0].Kind == api.FailingSource && problems[0].Table == "t" {
				return nil
			}
			return fmt.Errorf("warnings %q, problems %v", warnings, problems)
		})
	}
}

func (s *site) sync(node *clustertest.Node, opts tables.ImportOptions) (tables.ImportResult, error) {
	a := s.agent(node)
	result, err := a.Sync(s.Context(), a.service, "t", opts, new(atomic.Int64))
	return result.ImportReport(), err
}

// TestSite_Failover ensures that a source is read by one node that can read it, and that this node is replaced only while it fails.
func TestSite_Failover(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		first, second, third := s.Leader(), s.Followers()[0], s.Followers()[1]
		s.block(first)
		s.block(second)
		for _, node := range s.Nodes {
			s.start(node, "a")
		}
		s.awaitSoleReader(third)
		s.allReport("")
		first.Want("t", "k", "a")

		s.unblock(second)
		s.elect(second)
		s.awaitSoleReader(third)

		s.block(second)
		s.block(third)
		s.allReport("on " + third.Name() + ": " + s.dir + "/script: exit status 1: no access with (argument)")
		s.unblock(first)
		s.awaitSoleReader(first)
		s.allReport("")

		s.unblock(third)
		s.awaitSoleReader(third)
		s.kill(first)
		s.awaitSoleReader(third)
		s.restart(first)
		s.elect(first)
		s.awaitSoleReader(third)
	})
}

// TestSite_DifferentDefinitions ensures that a node with another definition is reported, and takes over only when the reader gives up the
// source. Meanwhile the table stays owned by its source, even after restarts.
func TestSite_DifferentDefinitions(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		plain, owner, rival := s.Leader(), s.Followers()[0], s.Followers()[1]
		s.start(plain, "")
		s.start(owner, "a")
		s.start(rival, "")
		s.awaitSoleReader(owner)

		s.agent(rival).Configure(s.definition(rival, "b"), "")
		s.allReport("defined differently on " + rival.Name())
		s.elect(rival)
		s.awaitSoleReader(owner)
		if result, err := s.sync(rival, tables.ImportOptions{NewVersion: true}); err != nil || result.Unchanged != 1 {
			t.Errorf("a sync on the rival: %+v, %v", result, err)
		}

		for _, node := range s.Nodes {
			s.kill(node)
		}
		s.restart(plain)
		if _, isOwned := s.agent(plain).SourceOf("t"); !isOwned {
			t.Error("the table has no source after a restart")
		}
		rival.Start()
		s.start(rival, "b")
		s.allReport(owner.Name() + ", which reads it, does not answer")
		if count := s.countReads(3 * interval)[rival.Name()]; count > 0 {
			t.Errorf("the rival has read %d times", count)
		}
		if _, err := s.sync(rival, tables.ImportOptions{}); !api.HasKind(err, api.Retry) {
			t.Errorf("a sync on the rival while the reader is down: %v", err)
		}
		rival.Want("t", "k", "a")

		if err := plain.Remove(t.Context(), owner.Name()); err != nil {
			t.Fatal(err)
		}
		s.awaitSoleReader(rival)
		s.allReport("")
		rival.Want("t", "k", "b")
	})
}

// TestSite_SyncAnywhere ensures that a node without the source can preview, be refused and force a sync, and that all show a loss.
func TestSite_SyncAnywhere(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		plain, owner := s.Followers()[0], s.Followers()[1]
		var entries strings.Builder
		for i := range 100 {
			fmt.Fprintf(&entries, "k%02d v\n", i)
		}
		s.write("a", entries.String())
		s.start(s.Leader(), "")
		s.start(plain, "")
		s.start(owner, "a")
		s.awaitSoleReader(owner)

		index, changedCh := plain.Status().LastLogIndex, s.agent(plain).board.Changed()
		time.Sleep(3 * interval)
		select {
		case <-changedCh:
			t.Error("an unchanged source has changed the board")
		default:
		}
		if now := plain.Status().LastLogIndex; now != index {
			t.Errorf("an unchanged source has written the log entries %d to %d", index+1, now)
		}

		s.write("a", entries.String()[:80*len("k00 v\n")])
		if result, err := s.sync(plain, tables.ImportOptions{}); err != nil || result.Imported() != 80 {
			t.Errorf("%+v, %v", result, err)
		}
		plain.Want("t", "k99", "")
		for _, node := range s.Nodes {
			s.Eventually(node.Name()+" shows the loss", func() error {
				if texts := fmt.Sprint(s.agent(node).warnings.Texts()); !strings.Contains(texts, "removed 20 of 100") {
					return errors.New(texts)
				}
				return nil
			})
		}

		s.write("a", "new v\n")
		dryRun, err := s.sync(plain, tables.ImportOptions{DryRun: true})
		if err != nil || dryRun.Refused == "" || dryRun.Removed != 80 {
			t.Errorf("a dry run: %+v, %v", dryRun, err)
		}
		_, err = s.sync(plain, tables.ImportOptions{})
		if !api.HasKind(err, api.BadData) || !strings.Contains(err.Error(), "sync t --force") {
			t.Fatalf("without force: %v", err)
		}
		if dryRun.Refused != err.Error() {
			t.Errorf("the dry run says %q, want the words of the sync, %q", dryRun.Refused, err)
		}
		if _, err := s.sync(plain, tables.ImportOptions{Force: true}); err != nil {
			t.Error(err)
		}
		plain.Want("t", "new", "v")
	})
}

// TestIntervalFor ensures that reading takes about a tenth of the time, within the bounds of the interval.
func TestIntervalFor(t *testing.T) {
	for readTime, want := range map[time.Duration]time.Duration{
		0:                      2 * time.Second,
		50 * time.Millisecond:  2 * time.Second,
		730 * time.Millisecond: 7 * time.Second,
		time.Minute:            time.Minute,
	} {
		if got := sourcesync.IntervalFor(readTime); got != want {
			t.Errorf("a read of %v: %v, want %v", readTime, got, want)
		}
	}
}
