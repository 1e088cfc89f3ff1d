package sources

// These cases of advice_linux_test.go are about a relay's Postfix.

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

func relayAdviceCases() map[string]adviceCase {
	return map[string]adviceCase{
		"dropped table": {run: adviseOnDroppedTable, kinds: map[string]string{
			"WarnMissingTable": "which does not exist",
			"WarnDeferred":     "Postfix has not reloaded since",
		}},
		"mistyped table":        {run: adviseOnMistypedTable, kinds: map[string]string{"WarnMissingTable": "which does not exist"}},
		"unapproved table":      {run: adviseOnDeniedTable, kinds: map[string]string{"WarnDeniedTable": "denies a table"}},
		"previous front end":    {run: adviseOnFrontEnd, kinds: map[string]string{"WarnFrontEnd": "master.cf has postraft-proxymap"}},
		"reverted master.cf":    {run: adviseOnRevertedMasterCF, kinds: map[string]string{"WarnDisconnected": "not connected to this agent"}},
		"reverted main.cf":      {run: adviseOnRevertedMainCF, kinds: map[string]string{"WarnAdoptedFile": "no longer as it was migrated"}},
		"edited original":       {run: adviseOnEditedOriginal, kinds: map[string]string{"WarnAdoptedFile": "is held"}},
		"unfinished migration":  {run: adviseOnUnfinishedMigration, kinds: map[string]string{"WarnAdoptedFile": "still reads files"}},
		"second instance":       {run: adviseOnSecondInstance, kinds: map[string]string{"WarnAdoptedFile": "files that were migrated"}},
		"delivery by virtual":   {run: adviseOnVirtual, kinds: map[string]string{"WarnAdoptedFile": "virtual(8) cannot read the mirror"}},
		"mirror":                {run: adviseOnMirror, kinds: map[string]string{"WarnMirrorNotLoaded": "need a reload of Postfix"}},
		"stale and rejecting":   {run: adviseOnStaleRejects, kinds: map[string]string{"WarnStaleRejects": "still rejects"}},
		"database":              {run: adviseOnDatabase, kinds: map[string]string{"WarnFallback": "fallback cop"}},
		"alias that loses mail": {run: adviseOnFinding},
	}
}

func adviseOnDroppedTable(s *adviceSite) {
	n := s.startRelay()
	n.Must("", "table", "drop", "virtual", "--force", "--yes")
	n.lookUp("raft:virtual")
	n.wantProblem("does not exist").runOn(n)
	n.wantProblem("may still be deferred").runOn(n)
}

// adviseOnMistypedTable corrects main.cf, after which Postfix never asks for the missing table again.
func adviseOnMistypedTable(s *adviceSite) {
	n := s.startRelay()
	n.relay.MustRun("postconf", "-e", "relocated_maps = proxy:raft:kpet")
	n.relay.Reload()
	n.lookUp("raft:kpet")
	n.wantProblem("table kpet").says("correct its name in main.cf")

	// The time of a request is known only to the second, so the edit is repeated until it is certainly later.
	testkit.Eventually(s.t, "the end of the warning", func() error {
		n.relay.MustRun("postconf", "-e", "relocated_maps = proxy:raft:kept")
		status, err := n.Status()
		if err == nil && strings.Contains(strings.Join(status.Warnings, "\n"), "kpet") {
			return errors.New("the status still has the table")
		}
		return err
	})
	n.wantProblem("may still be deferred").runOn(n)
}

func adviseOnDeniedTable(s *adviceSite) {
	n := s.startRelay()
	n.lookUp("raft:virtaul")
	n.awaitStatus("counts as a lookup by hand")
	n.Must("", "status", "--check")

	n.relay.MustRun("postconf", "-e", "smtpd_etrn_restrictions = check_etrn_access proxy:raft:kept",
		"proxy_read_maps = $virtual_alias_maps $local_recipient_maps")
	n.relay.Reload()
	n.lookUp("raft:kept")
	problem := n.wantProblem("list proxy:raft:kept in main.cf:proxy_read_maps")
	problem.says("in main.cf")
	n.relay.MustRun("postconf", "-e", "proxy_read_maps = $virtual_alias_maps $local_recipient_maps proxy:raft:kept")
	problem.runOn(n)
}

func adviseOnFrontEnd(s *adviceSite) {
	n := s.startRelay()
	masterCF := string(clitest.ReadFile(s.t, n.relay.File("master.cf")))
	kit.CopyProgram(s.t, kit.Program(s.t, "postraft-proxymap"), n.relay.Path("sbin/postraft-proxymap"))
	n.relay.Write("master.cf", strings.ReplaceAll(masterCF, "postraft_proxymap", "postraft-proxymap"))
	n.relay.Reload()
	n.lookUp("raft:virtual")

	problem := n.wantProblem("replace it with postraft_proxymap")
	problem.says("edit master.cf")
	n.relay.Write("master.cf", masterCF)
	problem.runOn(n)
}

func adviseOnRevertedMasterCF(s *adviceSite) {
	n := s.startRelay()
	n.relay.MustRun("postconf", "-Me", "proxymap/unix=proxymap unix - - n - - proxymap")
	n.relay.Reload()
	n.wantProblem("is not connected", "postraft adopt --apply --repair", "unix - - n - 1 postraft_proxymap").runOn(n)
}

func adviseOnRevertedMainCF(s *adviceSite) {
	n := s.newNodes(1)[0]
	n.addPostfix()
	original := string(clitest.ReadFile(s.t, n.relay.File("main.cf")))
	s.start()
	n.relay.Adopt()
	n.Must("", "put", "virtual", "new@example.com", "bob@far.test")
	s.settle()

	n.relay.Write("main.cf", original)
	n.relay.Reload()
	problem := n.wantProblem("mail for new recipients is rejected")
	const noEffect = "the change has no effect on n1, where Postfix does not read table virtual"
	clitest.Has(s.t, n.Must("", "put", "virtual", "newer@example.com", "bob@far.test"), noEffect)
	clitest.Has(s.t, n.Must("newest@example.com bob@far.test\n", "table", "import", "virtual", "-", "--merge"), noEffect)
	problem.runOn(n)
}

func adviseOnEditedOriginal(s *adviceSite) {
	n := s.startRelay()
	n.Must("", "put", "virtual", "new@example.com", "bob@far.test")
	s.settle()
	kit.Must(s.t, os.Chmod(n.relay.File("virtual"), 0o666)) // The agent merges no file that others can write.
	kit.Must(s.t, os.WriteFile(n.relay.File("virtual"), []byte("info@example.com ann@far.test\nsales@example.com ann@far.test\n"), 0))
	n.wantProblem("is held", "sales@example.com").says("let only root write the file")
	kit.Must(s.t, os.Chmod(n.relay.File("virtual"), 0o644))
	awaitEntry(s.t, n.Agent, "virtual", "sales@example.com")
}

// adviseOnUnfinishedMigration follows the manual, which migrates one relay after the other.
func adviseOnUnfinishedMigration(s *adviceSite) {
	nodes := s.newNodes(2)
	for _, n := range nodes {
		n.addPostfix()
	}
	s.start()
	nodes[0].relay.Adopt()
	problem := nodes[0].wantProblem("on n2, the Postfix in")
	clitest.Has(s.t, nodes[0].awaitScreen("; mail to existing recipients is accepted\n"), "1 problem; ")
	problem.runOn(nodes[1])
}

func adviseOnSecondInstance(s *adviceSite) {
	n := s.startRelay()
	second := &adviceNode{Agent: n.Agent, site: s}
	second.startPostfix()
	second.relay.MustRun("postconf", "-e", "virtual_alias_maps = texthash:"+n.relay.File("virtual"))
	n.relay.MustRun("postconf", "-e", "alternate_config_directories = "+second.relay.Config())
	n.wantProblem("still reads files", "mail to existing recipients is accepted").runOn(n)
}

// adviseOnVirtual sends mail to virtual(8), which first lacks its mirror, and then may not read it.
func adviseOnVirtual(s *adviceSite) {
	n := s.newNodes(1)[0]
	n.addPostfix()
	n.relay.MustRun("postconf", "-M", "virtual/unix = virtual unix - n n - - virtual")
	n.relay.MustRun("postconf", "-e", "virtual_mailbox_domains = box.test", "virtual_transport = lmtp:unix:imap",
		"virtual_mailbox_base = "+n.relay.Path("d"),
		"virtual_uid_maps = static:5000", "virtual_gid_maps = static:5000",
		"virtual_mailbox_maps = texthash:"+n.relay.Write("boxes", "ann@box.test ann/\n"),
		"transport_maps = texthash:"+n.relay.Write("routes", "far.test relay:[192.0.2.25]\n"))
	n.relay.MustRun("postconf", "-M", "lmtp/unix = lmtp unix - - n - - lmtp", "relay/unix = relay unix - - n - - smtp")
	s.start()
	n.relay.Adopt()
	s.settle()

	n.Must("", "put", "routes", "box.test", "virtual:")
	n.wantProblem("has no mirror").runOn(n)
	s.wantOK()

	mirrors, err := filepath.Glob(n.Path("*-mirrors/boxes*"))
	kit.Must(s.t, err)
	for _, mirror := range mirrors {
		kit.Must(s.t, os.Chmod(mirror, 0o600))
	}
	n.wantProblem("cannot read the mirror").runOn(n)
}

func adviseOnMirror(s *adviceSite) {
	n := s.startRelay()
	mirror := "texthash:" + n.relay.Path("d/kept")
	n.reconfigure("mirror = kept=" + mirror)
	n.awaitStatus(mirror)
	n.relay.MustRun("postconf", "-e", "smtp_generic_maps = "+mirror)
	n.relay.Reload()
	n.Must("", "put", "kept", "c", "3")
	n.wantProblem("need a reload").runOn(n)
}

// adviseOnStaleRejects makes a table stale whose parameter ends with a local file, so that unknown recipients are still rejected.
func adviseOnStaleRejects(s *adviceSite) {
	n := s.startRelay()
	file := n.Path("recipients")
	kit.WriteSettled(s.t, file, "ann@example.net OK\n")
	n.reconfigure("watch_file = recipients=" + file)
	n.awaitStatus("recipients ")
	local := n.relay.Write("more", "bob@example.net OK\n")
	n.relay.MustRun("postconf", "-e", "relay_domains = example.net", "relay_recipient_maps = proxy:raft:recipients, texthash:"+local)
	n.relay.Reload()
	s.settle()

	kit.Must(s.t, os.Rename(file, file+".moved"))
	n.wantProblem("may be rejected").says("make the file readable")
	kit.Must(s.t, os.Rename(file+".moved", file))
}

func adviseOnDatabase(s *adviceSite) {
	r := startSQLRelay(s.t)
	n := &adviceNode{Agent: r.Agent, site: s, relay: r.Relay}
	s.nodes = append(s.nodes, n)
	n.awaitScreen("(it has no fallback copy)")
	r.Adopt()
	s.settle()

	r.server.Kill()
	kit.Must(s.t, r.send("ann@example.com", "250"))
	problem := n.wantProblem("5 tables")
	problem.says("repair the database")
	r.server.Start()
	problem.runOn(n)
	n.followAftermath("their server may be back")
	testkit.Within(s.t, testkit.LongPatience, "Postfix uses the server again", func() error {
		return errors.Join(r.send("ann@example.com", "250"), r.send("nobody@example.com", "550"))
	})

	// If the server has restarted within the breaker's pause, a copy has also answered the first lookups after the reload. Postfix caches
	// some of those answers, so no later lookup ends the warning. It then lasts for the minute that its advice names.
	n.awaitProblems("no problem", func(problems []api.Incident) bool { return len(problems) == 0 })
}

// adviseOnFinding ensures that the first screen counts what only "postraft check" finds, while the exit codes stay.
func adviseOnFinding(s *adviceSite) {
	n := s.startRelay()
	n.Must("", "put", "virtual", "sales@example.com", "inof@example.com")
	clitest.Has(s.t, n.awaitScreen("; mail is at risk"), "1 problem; ", "inof@example.com", "by postraft check", "did you mean info@example.com?")
	clitest.Has(s.t, n.Must("", "status", "--check"), "run: postraft check")
	if result := clitest.NewCLI(s.t, n.Path("run")).RunOnTerminal("", "status", "--check"); result.Code != 0 {
		s.t.Errorf("status --check gives %+v", result)
	}
	n.Must("", "put", "virtual", "sales@example.com", "info@example.com")
}
