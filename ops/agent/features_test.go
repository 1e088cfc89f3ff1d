package agent

// Each feature has tests in its own package, but those cannot show that the agent uses it. Most connections are optional fields, so
// without the line that sets proxy.Config.Misses, for example, the agent would run, and reject mail that it should defer. This file
// checks the connections in features.go and featurehooks.go, each by an outcome.
//
// A front end is the process that master(8) starts in place of proxymap(8). While the agent is down, it answers Postfix from a file
// with the tables. That state is called standby, and the file is the standby copy.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/dict/base/testkit"
	"postraft/fsm/standby"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/postfix/frontend"
	"postraft/ops/route"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
	"postraft/proxy"
	"postraft/proxy/master"
)

// TestFeatures_Connected follows a relay with all features from its start, through a healthy cluster, to the loss of its leader.
func TestFeatures_Connected(t *testing.T) {
	t.Parallel()
	s := startFeatureSite(t)
	_, err := s.leader.Import(t.Context(), "recipients", tables.ImportOptions{}, opstest.Pairs("ann@example.com", "OK"))
	must(t, err)
	t.Run("a standby continues while the agent has no tables", s.checkStandbyContinues)

	must(t, s.relay.Join(t.Context(), []string{s.leader.gossip}))
	s.relay.awaitVoters(t, 1)
	t.Run("a standby ends once the agent has tables", s.checkStandbyEnds)
	t.Run("the next standby is prepared", s.checkStandbyFiles)
	t.Run("a watched file is imported", s.checkWatchedFile)
	t.Run("a cache write reaches the other node", s.checkCacheIsShared)
	t.Run("the other node can delete a cached rejection", s.checkRejectionIsDeleted)
	t.Run("a ban reaches the other node", s.checkBan)
	t.Run("a mirror is written", s.checkMirror)
	t.Run("mail for an unknown mailbox may bounce", s.checkLagQuery)
	t.Run("other nodes get answers", s.checkQuestionsOfNodes)
	t.Run("an edit of a migrated file is reported", s.checkMigratedFile)
	t.Run("a fallback copy answers for its database", s.checkFallbackCopy)
	t.Run("a front end is reported", s.checkFrontEnd)
	t.Run("a reload adds a source and a mirror", s.checkReload)
	t.Run("a mistake in postraft.cf is reported", s.checkInvalidSettings)
	t.Run("a failing mirror is waited for", s.checkFailingMirror)

	s.stopLeader()
	t.Run("unknown recipients are deferred without a leader", s.checkStaleTable)
	t.Run("a cache accepts writes without a leader", func(t *testing.T) { s.storeVerifyResult(t, "bob@example.com", addressValid) })
}

func (s *featureSite) checkStandbyContinues(t *testing.T) {
	// The agent is not ready for another reason until it has read main.cf.
	s.relay.awaitStatus(t, "the agent has read main.cf", func(status api.Status) bool { return !status.StaleRulePending })
	s.awaitReplyToStandby(t, master.ErrNotReady)
}

func (s *featureSite) checkStandbyEnds(t *testing.T) {
	s.awaitReplyToStandby(t, master.ErrRefused)
}

// awaitReplyToStandby asks the relay whether it is ready, as a front end on standby does. Such a front end offers no sockets, so it takes
// master.ErrRefused as the signal to end.
func (s *featureSite) awaitReplyToStandby(t *testing.T, want error) {
	t.Helper()
	testkit.Eventually(t, "the agent replies", func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 250*time.Millisecond)
		defer cancel()
		_, err := master.FindAgent(ctx, s.handoffSocket(), &master.Hello{Standby: true}, nil)
		if !errors.Is(err, want) {
			return fmt.Errorf("got %q, want %q", err, want)
		}
		return nil
	})
}

func (s *featureSite) handoffSocket() string {
	return filepath.Join(s.relay.dir, "run", frontend.HandoffSocket)
}

func (s *featureSite) checkStandbyFiles(t *testing.T) {
	aliases, err := proxy.LoadAliases(filepath.Join(s.relay.dir, "run"))
	if err != nil || len(aliases) != 1 {
		t.Errorf("the saved aliases are %v: %v", aliases, err)
	}
	testkit.Eventually(t, "the standby copy is written", func() error {
		saved, err := standby.Load(filepath.Join(s.relay.dir, "data"))
		if err != nil {
			return err
		}
		if _, found, _ := saved.State.Lookup("recipients", []byte("ann@example.com")); !found {
			return errors.New("it lacks the recipient")
		}
		return nil
	})
}

func (s *featureSite) checkWatchedFile(t *testing.T) {
	s.leader.awaitKey(t, "lists", "staff@example.com")
}

func (s *featureSite) checkCacheIsShared(t *testing.T) {
	s.storeVerifyResult(t, "ann@example.com", addressValid)
	s.leader.awaitKey(t, "verify_cache", "ann@example.com")
}

// checkRejectionIsDeleted ensures that the API and postmap(1) find a result of verify(8) that only the other node has. Both give up on a
// node that is slow to answer, so each attempt begins with a new result.
func (s *featureSite) checkRejectionIsDeleted(t *testing.T) {
	const address = "new@example.com"
	testkit.Eventually(t, "the API finds it", func() error {
		s.storeVerifyResult(t, address, addressInvalid)
		if found, err := s.leader.Delete(t.Context(), "verify_cache", []byte(address), false); err != nil || !found {
			return fmt.Errorf("found is %v: %v", found, err)
		}
		return nil
	})
	testkit.Eventually(t, "postmap -d finds it", func() error {
		s.storeVerifyResult(t, address, addressInvalid)
		return checkReply(s.path("leader-proxywrite"), "request|delete|table|raft:verify_cache|flags|524353|key|"+address+"||", replyOK)
	})
}

func (s *featureSite) checkBan(t *testing.T) {
	_, err := s.relay.Import(t.Context(), "clients", tables.ImportOptions{}, opstest.Pairs("192.0.2.1", "OK"))
	must(t, err)
	_, err = s.relay.Ban(t.Context(), "clients", []byte("192.0.2.9"), api.BanRequest{Jail: "sasl", Host: "mx2", Value: "REJECT", Duration: "1h"})
	must(t, err)
	s.leader.awaitKey(t, "clients", "192.0.2.9")
}

// checkMirror tests the local file that the relay keeps equal to the table of recipients.
func (s *featureSite) checkMirror(t *testing.T) {
	s.relay.awaitStatus(t, "the mirror is current", func(status api.Status) bool {
		return len(status.Mirrors) == 1 && status.Mirrors[0].Current
	})
	text, err := os.ReadFile(s.path("mirrors/recipients"))
	if err != nil || !strings.Contains(string(text), "ann@example.com") {
		t.Errorf("the mirror has %q: %v", text, err)
	}
}

// checkLagQuery asks what virtual(8) asks before it bounces mail: whether its mirror may merely lag. "Not found" means that it does not.
func (s *featureSite) checkLagQuery(t *testing.T) {
	s.awaitLookup(t, proxy.LagQueryPrefix+"recipients", "nobody@example.com", replyNotFound)
}

// checkQuestionsOfNodes sends the simplest question about each topic from one node to the other.
func (s *featureSite) checkQuestionsOfNodes(t *testing.T) {
	leader := s.leaderCore.node
	relay := s.relayCore.node
	for topic, question := range map[cluster.Topic]string{cluster.TopicRelay: `{"describe": true}`, cluster.TopicSources: `{}`} {
		if answer, err := leader.Ask(t.Context(), relay.ID(), topic, []byte(question)); err != nil || len(answer) == 0 {
			t.Errorf("the answer about topic %v is %q: %v", topic, answer, err)
		}
	}
}

func (s *featureSite) checkMigratedFile(t *testing.T) {
	path := s.path("recipients")
	hosttest.WriteOldFile(t, path, "ann@example.com OK\n", 0o644)
	table, err := s.relay.Table(t.Context(), "recipients")
	must(t, err)
	_, err = s.relay.RecordAdoptedFiles(t.Context(), []api.AdoptedFile{{Table: table.Name, Path: path, Type: "texthash", Digest: table.Digest}})
	must(t, err)

	hosttest.WriteOldFile(t, path, "ann@example.com OK\nignored@example.com OK\n", 0o644)
	s.relay.awaitStatus(t, "a warning names the file", func(status api.Status) bool {
		return strings.Contains(strings.Join(status.Warnings, "\n"), path)
	})
}

// checkFallbackCopy tests the raft table that stores the answers of MySQL. The agent can fill it, but all lookups of Postfix fail.
func (s *featureSite) checkFallbackCopy(t *testing.T) {
	s.relay.awaitStatus(t, "the copy is filled", func(status api.Status) bool {
		return len(status.Fallbacks) == 1 && status.Fallbacks[0].Ready
	})
	s.awaitLookup(t, s.mysqlTable, "info@example.com", replyFound("ann@example.com"))

	sources, err := s.relay.SourceStates(t.Context())
	if err != nil || len(sources) != 1 {
		t.Errorf("the sources are %+v: %v", sources, err)
	}
	uses, err := s.relay.TableUses(t.Context(), "alias_copy")
	if err != nil || !slices.ContainsFunc(uses.Uses, func(use api.TableUse) bool { return use.Service == "fallback copy" }) {
		t.Errorf("the uses of the copy are %+v: %v", uses, err)
	}
	trace, err := s.relay.Route(t.Context(), route.Mail{To: "info@example.com"})
	if err != nil || len(trace.Recipients) != 1 || trace.Recipients[0].Address != "ann@example.com" {
		t.Errorf("route does not use the copy: %s: %v", trace.Verdict, err)
	}
}

func (s *featureSite) checkFrontEnd(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root may pass sockets to the agent")
	}
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: s.path("proxymap")})
	must(t, err)
	defer listener.Close()
	socket, err := listener.File()
	must(t, err)
	defer socket.Close()

	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	hello := &master.Hello{Service: "proxymap", ConfigDir: s.relay.postfixDir}
	link, err := master.FindAgent(ctx, s.handoffSocket(), hello, []int{int(socket.Fd())})
	must(t, err)
	defer link.Close()
	s.relay.awaitStatus(t, "Postfix is attached", func(status api.Status) bool {
		return len(status.Postfix) == 1 && status.Postfix[0].Attached
	})
}

// checkReload uses the leader, because the flags of the relay take precedence over its file.
func (s *featureSite) checkReload(t *testing.T) {
	settings := fmt.Sprintf("source = domains=command:%s\nmirror = domains=texthash:%s\n", s.path("dump"), s.path("domains"))
	hosttest.WriteOldFile(t, s.leader.configFile, settings, 0o644)
	must(t, s.leader.Reload(t.Context()))

	s.leader.awaitKey(t, "domains", "example.net")
	s.leader.awaitStatus(t, "the new mirror is current", func(status api.Status) bool {
		return len(status.Mirrors) == 1 && status.Mirrors[0].Current
	})
}

func (s *featureSite) checkInvalidSettings(t *testing.T) {
	hosttest.WriteOldFile(t, s.relay.configFile, "nosuch = 1\n", 0o644)
	if err := s.relay.Reload(t.Context()); err == nil || !strings.Contains(err.Error(), "nosuch") {
		t.Errorf("the reload does not name the setting: %v", err)
	}
	review, err := s.relay.Check(t.Context(), nil)
	namesSetting := func(problem api.Problem) bool { return strings.Contains(problem.Message, "nosuch") }
	if err != nil || !slices.ContainsFunc(review.Problems, namesSetting) {
		t.Errorf("the check does not name the setting: %+v: %v", review.Problems, err)
	}
}

// checkFailingMirror ensures that --wait-all can see a change that has reached the relay, but not its mirror.
func (s *featureSite) checkFailingMirror(t *testing.T) {
	must(t, os.Rename(s.path("mirrors"), s.path("moved")))
	hosttest.WriteOldFile(t, s.path("mirrors"), "This is no directory.", 0o644)
	must(t, s.relay.Put(t.Context(), "recipients", []byte("bob@example.com"), []byte("OK"), false))
	index := s.relay.Index()
	testkit.Eventually(t, "the mirror is reported", func() error {
		members, err := s.leader.MembersAt(t.Context(), index)
		if err != nil || !slices.ContainsFunc(members, func(member cluster.Member) bool { return member.MirrorsBehind == 1 }) {
			return fmt.Errorf("the members are %+v: %v", members, err)
		}
		return nil
	})
}

// checkStaleTable ensures that only the last lookup in the search for a recipient is deferred, which is that of the catch-all.
func (s *featureSite) checkStaleTable(t *testing.T) {
	s.awaitLookup(t, "raft:recipients", "@example.com", replyRetry)
	s.awaitLookup(t, "raft:recipients", "nobody@example.com", replyNotFound)
	s.awaitLookup(t, "raft:recipients", "ann@example.com", replyFound("OK"))
	s.relay.awaitStatus(t, "a table is reported as stale", func(status api.Status) bool { return len(status.StaleTables) > 0 })
	if _, isStale := s.relayCore.service.Session(auth.Operator()).StaleTable("recipients"); !isStale {
		t.Error("the service takes the table for current")
	}
}
