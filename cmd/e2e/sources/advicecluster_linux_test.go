package sources

// These cases of advice_linux_test.go are about the nodes of a cluster.

import (
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict/base/testkit"
)

func clusterAdviceCases() map[string]adviceCase {
	return map[string]adviceCase{
		"nodes are down": {run: adviseOnNodesDown, kinds: map[string]string{
			"WarnUnreachable":  "unreachable members",
			"WarnQuorumAtRisk": "one more failure",
			"WarnNoLeader":     "no leader",
			"WarnStaleTable":   "all tables may be stale",
		}},
		"full disk": {run: adviseOnFullDisk, kinds: map[string]string{
			"WarnDisk":  "no space left",
			"WarnFault": "disk failure on n3",
		}},
		"wrong secret": {run: adviseOnWrongSecret, kinds: map[string]string{
			"WarnRefused":      "does not match that of",
			"WarnRejectedPeer": "was refused at",
		}},
		"discarded data": {run: adviseOnDiscardedData, kinds: map[string]string{
			"WarnRejoining": "is waiting to reach a member",
			"WarnDiscarded": "this node discarded its data",
		}},
		"too few voters": {run: adviseOnFewVoters, kinds: map[string]string{"WarnFewVoters": "of 3 configured voters"}},
		"no cluster":     {run: adviseOnNoCluster, kinds: map[string]string{"WarnNoCluster": "has not joined a cluster"}},
		"certificate":    {run: adviseOnCertificate, kinds: map[string]string{"WarnCluster": "expires on"}},
		"removed key":    {run: adviseOnRemovedKey, kinds: map[string]string{"WarnSecretFile": "still contains a removed key"}},
	}
}

func adviseOnNodesDown(s *adviceSite) {
	n1, n2, n3 := s.startThree()
	n3.Kill()
	n1.wantProblem("unreachable members: n3", "quorum")
	n2.Kill()
	n1.awaitStatus("all tables may be stale")
	n1.wantProblem("no leader").runOn(n2)
	n1.wantProblem("on n3, run").runOn(n3)
}

// useSmallDisk moves the data directory of a node that has not run yet. The function that it returns fills that disk, and returns the path
// of the file that takes the space.
func (n *adviceNode) useSmallDisk() (fill func() string) {
	t := n.site.t
	disk := testkit.SmallDisk(t, 200<<20)
	n.Args = append(n.Args, "--data-dir", filepath.Join(disk, "data"))
	return func() string {
		filler := filepath.Join(disk, "filler")
		testkit.FillDisk(t, filler)
		n.site.nodes[0].Must("key "+strings.Repeat("x", 100_000)+"\n", "table", "import", "large", "-")
		return filler
	}
}

// adviseOnFullDisk fills the disk of the node that reads a database. No node may blame the network or the database.
func adviseOnFullDisk(s *adviceSite) {
	server := sqlkit.StartMariaDB(s.t)
	server.Exec("CREATE TABLE box (address VARCHAR(99))", "INSERT INTO box VALUES ('ann@example.com')")
	nodes := s.newNodes(3)
	n1, n3 := nodes[0], nodes[2]
	kit.WriteSettled(s.t, n3.Path("box.cf"), loginOf(server, "mail")+
		"query = SELECT 1 FROM box WHERE address = '%s'\ndump_query = SELECT address, 1 FROM box\n")
	kit.Must(s.t, os.Chmod(n3.Path("box.cf"), 0o600))
	n3.configure("source = boxes=mysql:" + n3.Path("box.cf"))
	fill := n3.useSmallDisk()
	s.start()
	n1.awaitStatus("boxes")

	filler := fill()
	server.Exec("INSERT INTO box VALUES ('bob@example.com')")
	n1.awaitStatus("table boxes is not synchronized")
	n1.wantProblem("no space left").says("free some space on n3")
	n3.awaitStatus("all tables may be stale")
	n3.wantProblem("no space left").says("free some space on n3")
	kit.Must(s.t, os.Remove(filler))
}

func adviseOnFewVoters(s *adviceSite) {
	nodes := s.newNodes(3)
	n1, n3 := nodes[0], nodes[2]
	for _, n := range nodes {
		n.configure("voters = 1")
		n.Args = append(n.Args, "--bootstrap-expect", "0")
	}
	n1.Args = append(n1.Args, "--bootstrap-expect", "1")
	fill := n3.useSmallDisk()
	s.start()

	filler := fill()
	n1.configure("voters = 3")
	n1.systemctl("restart")
	n1.awaitStatus("configured voters")
	n1.wantProblem("no space left").says("free some space on n3")
	kit.Must(s.t, os.Remove(filler))
}

func adviseOnWrongSecret(s *adviceSite) {
	n1, n2, n3 := s.startThree()
	secret := clitest.ReadFile(s.t, n3.Secret)
	clitest.WriteFile(s.t, n3.Secret, []byte(trust.NewSecret()+"\n"))
	n3.systemctl("restart")
	problem := n3.wantProblem("does not match")
	clitest.Has(s.t, problem.lookOn(n1), trust.Fingerprint(strings.TrimSpace(string(secret))))
	problem.says("correct the file that is wrong, and run there: systemctl reload postraft")
	clitest.WriteFile(s.t, n3.Secret, secret)
	n3.systemctl("reload")

	n3.AwaitReady(3)
	for _, n := range []*adviceNode{n1, n2, n3} {
		n.followAftermath("was refused at")
		n.AwaitReady(3)
	}
}

func adviseOnDiscardedData(s *adviceSite) {
	n1, n2, n3 := s.startThree()
	for _, n := range s.nodes {
		n.systemctl("stop")
	}
	kit.Must(s.t, os.WriteFile(filepath.Join(n3.Path("data"), store.DiscardMark), []byte("its tables differ"), 0o600))
	n3.Start()
	n3.wantProblem("waiting to reach a member").says("start the other members")
	n1.Start()
	n2.Start()
	n3.AwaitReady(3)
	n3.wantProblem("its tables differ").runOn(n3)
}

func adviseOnNoCluster(s *adviceSite) {
	nodes := s.newNodes(2)
	nodes[0].Start()
	nodes[0].wantProblem("has not joined").says("check that the members in join are reachable")
	nodes[1].Start()
}

func adviseOnCertificate(s *adviceSite) {
	ca := testkit.NewCA(s.t)
	files := ca.Issue("n1", nil)
	n := s.newNodes(1)[0]
	n.Args = append(n.Args, "--tls-cert", files.Cert, "--tls-key", files.Key, "--tls-ca", files.CA)
	s.start()
	ca.Issue("n1", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(100 * time.Hour) })
	n.systemctl("reload")

	problem := n.wantProblem("expires on")
	problem.says("renew the certificate")
	ca.Issue("n1", nil)
	problem.runOn(n)
}

// adviseOnRemovedKey rotates the secret on one node. The other one may not write its file, as under systemd.
func adviseOnRemovedKey(s *adviceSite) {
	kit.NeedPostfix(s.t) // That includes root.
	nodes := s.newNodes(2)
	n1, n2 := nodes[0], nodes[1]
	oldKey := clitest.ReadFile(s.t, n1.Secret)
	newKey := trust.NewSecret()
	bothKeys := fmt.Sprintf("%s%s\n", oldKey, newKey)
	clitest.WriteFile(s.t, n1.Secret, []byte(bothKeys))

	n2.RunAs("daemon")
	n2.Secret = filepath.Join(kit.ShortDir(s.t), "secret")
	kit.Must(s.t, os.WriteFile(n2.Secret, []byte(bothKeys), 0o640))
	kit.Must(s.t, os.Chown(n2.Secret, 0, kit.LookupAccount(s.t, "daemon").GID))
	n2.Args = append(n2.Args, "--secret-file", n2.Secret)
	s.start()

	n1.Must("", "keyring", "rotate", trust.Fingerprint(newKey))
	n2.wantProblem("still contains a removed key").runOn(n2)
}
