package agent

// This file sets up the two agents of TestFeatures_Connected, and plays Postfix for them.

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/source/sourcetest"
	"postraft/proxy"
)

// featureMainCF takes the name of the MySQL table.
const featureMainCF = `compatibility_level = 3.6
myhostname = mx.example.com
mydestination =
alias_maps =
local_recipient_maps =
relay_domains = example.com
relay_recipient_maps = proxy:raft:recipients
recipient_canonical_maps = proxy:%s
address_verify_map = proxy:raft:verify_cache
`

const featureMasterCF = `smtp inet n - n - - smtpd
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
rewrite unix - - n - - trivial-rewrite
relay unix - - n - - smtp
virtual unix - n n - - virtual
proxymap unix - - n - 1 postraft_proxymap --passthrough proxymap-local
proxymap-local unix - - n - - proxymap -n proxymap
`

// A featureSite is a cluster of two agents with all features. The relay does not vote, so a slow machine causes no election.
type featureSite struct {
	leader     testAgent
	leaderCore *agent
	stopLeader func()

	relay     testAgent // has the settings of all features
	relayCore *agent

	dir        string // has the files that those settings name
	mysqlTable string // the type:path of a table with a fallback copy
}

// startFeatureSite starts both agents. The relay has not joined the cluster yet.
func startFeatureSite(t *testing.T) *featureSite {
	database := sourcetest.NewDatabase()
	s := &featureSite{dir: hosttest.ShortDir(t)}
	s.mysqlTable = "mysql:" + s.path("alias.cf")
	host := "unix:" + s.path("mysql.sock")
	database.Server(host).Put("alias", "info@example.com ann@example.com")
	login := sourcetest.Login(host)
	hosttest.WriteOldFile(t, s.path("alias.cf"), login+"query = SELECT goto FROM alias WHERE address = '%s'\n", 0o600)
	hosttest.WriteOldFile(t, s.path("lists"), "staff@example.com ann@example.com\n", 0o644)
	hosttest.WriteOldFile(t, s.path("dump"), "#!/bin/sh\necho example.net OK\n", 0o755)
	must(t, os.Mkdir(s.path("mirrors"), 0o755))
	serveFailingProxymap(t, s.path("stock"), s.mysqlTable)

	s.leader = newTestAgent(t, "mx1", "address_verify_map = proxy:raft:verify_cache\n",
		"--bootstrap-expect", "1",
		"--mail-version", "3.5.0", // This version expects no greeting.
		"--proxywrite-socket", s.path("leader-proxywrite"),
	)
	s.stopLeader = s.leader.start(t, newFeatures)
	s.leader.awaitVoters(t, 1)

	s.relay = newTestAgent(t, "mx2", fmt.Sprintf(featureMainCF, s.mysqlTable),
		"--nonvoter",
		"--mail-version", "3.5.0",
		"--proxywrite-socket", s.path("proxywrite"),
		"--passthrough-read", s.path("stock"),
		"--source", "alias_copy=fallback:"+s.mysqlTable,
		"--watch-file", "lists="+s.path("lists"),
		"--mirror", "recipients=texthash:"+s.path("mirrors/recipients"),
		"--alias", "hash:/etc/postfix/recipients=recipients",
	)
	hosttest.WriteOldFile(t, filepath.Join(s.relay.postfixDir, "master.cf"), featureMasterCF, 0o644)
	database.Attach(&s.relay.settings.Reloadable().Sources[0].Source)
	s.relay.start(t, newFeatures)
	s.leaderCore = <-s.leader.runCh
	s.relayCore = <-s.relay.runCh
	return s
}

func (s *featureSite) path(name string) string {
	return filepath.Join(s.dir, name)
}

// serveFailingProxymap plays Postfix's own proxymap(8) on a host that cannot reach its database.
func serveFailingProxymap(t *testing.T, socket, table string) {
	service := &proxy.Service{Passthrough: &proxy.Stock{
		Dial: func(context.Context) (net.Conn, error) { return nil, net.ErrClosed },
	}}
	service.Approve(proxy.ParseApproval("proxy:" + table))
	listener, err := net.Listen("unix", socket)
	must(t, err)
	hosttest.RunJobs(t, func(ctx context.Context) {
		if err := proxy.New(proxy.Config{}).Serve(ctx, listener, service); err != nil {
			t.Errorf("serve %s: %v", socket, err)
		}
	})
}

// These are replies of the proxymap protocol. A bar stands for the NUL that ends each name and value.
const (
	replyOK       = "status|0||"
	replyNotFound = "status|1|value|||"
	replyRetry    = "status|2|value|||"
)

func replyFound(value string) string {
	return "status|0|value|" + value + "||"
}

// awaitLookup repeats a lookup of Postfix on the relay until it gets a reply.
func (s *featureSite) awaitLookup(t *testing.T, table, key, want string) {
	t.Helper()
	request := fmt.Sprintf("request|lookup|table|%s|flags|16448|key|%s||", table, key)
	testkit.Eventually(t, "the lookup of "+key+" in "+table, func() error {
		return checkReply(filepath.Join(s.relay.dir, "private", "proxymap"), request, want)
	})
}

// These are results of verify(8).
const (
	addressValid   = 0
	addressInvalid = 2
)

// storeVerifyResult writes to the relay's cache with the flags of verify(8), and expects OK.
func (s *featureSite) storeVerifyResult(t *testing.T, address string, result int) {
	t.Helper()
	request := fmt.Sprintf("request|update|table|raft:verify_cache|flags|65920|key|%s|value|%d:0:%d:text||", address, result, time.Now().Unix())
	must(t, checkReply(s.path("proxywrite"), request, replyOK))
}

// checkReply sends one request to a proxymap socket, and returns an error unless it gets the wanted reply.
func checkReply(socket, request, want string) error {
	conn, err := net.Dial("unix", socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(testkit.Patience))
	if _, err := conn.Write([]byte(strings.ReplaceAll(request, "|", "\x00"))); err != nil {
		return err
	}

	reader := bufio.NewReader(conn)
	got := ""
	for range strings.Count(want, "|") {
		field, err := reader.ReadString(0)
		if err != nil {
			return fmt.Errorf("after %q: %w", got, err)
		}
		got += strings.ReplaceAll(field, "\x00", "|")
	}
	if got != want {
		return fmt.Errorf("the reply is %q, want %q", got, want)
	}
	return nil
}

// awaitKey waits until a raft table has a key.
func (a testAgent) awaitKey(t *testing.T, table, key string) {
	t.Helper()
	testkit.Eventually(t, "the key arrives", func() error {
		values, err := a.Lookup(t.Context(), table, [][]byte{[]byte(key)})
		if err != nil {
			return err
		}
		if !values[0].Found {
			return fmt.Errorf("table %s lacks %s", table, key)
		}
		return nil
	})
}

// awaitStatus waits until the agent's status meets a condition.
func (a testAgent) awaitStatus(t *testing.T, what string, isMet func(api.Status) bool) {
	t.Helper()
	testkit.Eventually(t, what, func() error {
		status, err := a.Status(t.Context())
		if err != nil {
			return err
		}
		if !isMet(status) {
			return fmt.Errorf("the status is %+v", status)
		}
		return nil
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
