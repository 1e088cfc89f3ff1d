package site

import "strings"

// An event causes a failure, checks the mail while it lasts, and repairs it. If it strikes one relay, that is the victim.
type event func(s *site, victim *relay)

func eventsByName() map[string]event {
	return map[string]event{
		"partition":       partition,
		"quorum-loss":     loseQuorum,
		"new-password":    changePassword,
		"hung-database":   hangDatabase,
		"refused-sync":    refuseSync,
		"stopped-agent":   stopAgent,
		"killed-agent":    killAgent,
		"paused-agent":    pauseAgent,
		"damaged-data":    damageData,
		"old-main.cf":     restorePostfixTemplate("main.cf"),
		"old-master.cf":   restorePostfixTemplate("master.cf"),
		"old-postraft.cf": restoreAgentTemplate,
		"edited-original": editOriginal,
		"rebuilt-host":    rebuildHost,
		"restored-backup": restoreBackup,
		"slow-link":       slowLink,
		"slow-disk":       slowDisk,
		"slow-first-sync": slowFirstSync,
	}
}

// partition cuts a relay off from the other relays and the database.
func partition(s *site, victim *relay) {
	s.db.run("ip link set %s nomaster", victim.port)
	s.checkDuringFailure(s.addWithout(victim))
	victim.awaitWarning("stale")
	victim.awaitWarning("table .*aliases.* is stale, mail from submission/inet .* mydestination .* bounces")
	s.db.run("ip link set %s master lan", victim.port)
}

// loseQuorum separates all relays. They still read the database, but cannot commit what they find.
func loseQuorum(s *site, _ *relay) {
	for _, r := range s.relays {
		s.db.run("bridge link set dev %s isolated on", r.port)
	}
	s.checkDuringFailure(s.addMailbox())
	for _, r := range s.relays {
		s.db.run("bridge link set dev %s isolated off", r.port)
	}
}

// changePassword acts as a control panel, which knows only Postfix's original file. A new mailbox must get its mail without any command.
// Unknown recipients are deferred until the reload, because the proxymap(8) that asks the server has read the old password.
func changePassword(s *site, _ *relay) {
	s.db.password = s.newName()
	s.db.exec("ALTER USER postfix IDENTIFIED BY '%s'", s.db.password)
	s.db.exec("KILL USER postfix")
	for _, r := range s.relays {
		s.db.writeMapFile(r)
	}
	added := s.addMailbox()
	s.checkDuringFailure(added)
	for _, r := range s.relays {
		r.delivers(added)
		r.run("postfix reload")
	}
}

func hangDatabase(s *site, _ *relay) {
	added := s.addMailbox()
	s.db.run("kill -STOP $(cat /run/db.pid)")
	for _, r := range s.relays {
		r.answersUnknown("relay.example", 451)
	}
	s.checkDuringFailure(added)
	s.db.run("kill -CONT $(cat /run/db.pid)")
}

// refuseSync deletes so many mailboxes that the removal limit stops the sync, and with it the next new mailbox. A migrated table
// has no such limit unless the operator sets one.
func refuseSync(s *site, victim *relay) {
	victim.run("postraft table set mailboxes --max-removal 40%%")
	s.db.exec("INSERT INTO mail.mailbox SELECT CONCAT('guest', seq, '@relay.example'), 'guest/' FROM mail.seq_1_to_2000")
	victim.run("postraft source sync mailboxes --timeout 1m")
	s.db.exec("DELETE FROM mail.mailbox WHERE maildir = 'guest/'")
	s.checkDuringFailure(s.addMailbox())

	// The advice begins with the step for a mistake, but this deletion is intended.
	_, forIntendedLoss, _ := strings.Cut(victim.awaitWarning("source sync.*--force"), "only if the source is correct")
	victim.followAdvice(forIntendedLoss)
}

// stopAgent also restarts Postfix, so that the front end has never seen an agent, as after a reboot.
func stopAgent(s *site, victim *relay) {
	victim.run("systemctl stop postraft; rm -r /run/postraft; postfix stop; postfix start")
	s.checkDuringFailure(s.addWithout(victim))
	victim.run("systemctl start postraft")
}

func killAgent(s *site, victim *relay) {
	s.awaitStandbyCopy(victim)
	victim.run("systemctl kill --signal=KILL postraft; postfix reload")
	s.checkDuringFailure(s.addWithout(victim))
	victim.run("systemctl start postraft")
}

func pauseAgent(s *site, victim *relay) {
	s.awaitStandbyCopy(victim)
	victim.run("systemctl kill --signal=STOP postraft")
	s.checkDuringFailure(s.addWithout(victim))
	victim.run("systemctl kill --signal=CONT postraft || true; systemctl start postraft")
}

// damageData leaves an agent that cannot start, and then resets the node.
func damageData(s *site, victim *relay) {
	victim.run("systemctl stop postraft")
	victim.run("find /var/lib/postraft -type f ! -name standby -exec shred --iterations 1 --size 8K {} +")
	if _, err := victim.try("systemctl start postraft"); err == nil {
		s.t.Fatal("the agent has started with a damaged data directory")
	}
	s.checkDuringFailure(s.addWithout(victim))

	recoverQuorum(s, s.neighbour(victim))
	victim.run("setsid setpriv --reuid postraft --regid postraft --init-groups postraft agent --reset >>/var/log/agent 2>&1 & " +
		"echo $! >/run/agent.pid")
	await(s.t, "the node is ready after the reset", func() error {
		_, err := victim.try("postraft status --ready")
		return err
	})
	victim.run("systemctl restart postraft")
}

// recoverQuorum lets the survivor accept a new node after another one has lost its data.
func recoverQuorum(s *site, survivor *relay) {
	if s.toleratesFailure() {
		return
	}
	// The warning first advises to start the other voter, which cannot help here.
	warning := survivor.awaitWarning("has lost its data.*postraft recover")
	_, advice, _ := strings.Cut(warning, "has lost its data")
	survivor.followAdvice(advice)
}

// restorePostfixTemplate acts as configuration management that knows nothing about the migration. Postfix then no longer asks
// postraft, which can only warn, so the victim gets no traffic until the repair.
func restorePostfixTemplate(file string) event {
	return func(s *site, victim *relay) {
		victim.drain()
		victim.run("cp /var/backups/%s /etc/postfix; postfix reload", file)
		var warning string
		for _, r := range s.relays {
			warning = r.awaitWarning(victim.name + ".*adopt --apply")
		}
		victim.followAdvice(warning)
		s.traffic.start(victim)
	}
}

// restoreAgentTemplate must be harmless, because the sources and mirrors of the migration are in another file.
func restoreAgentTemplate(s *site, victim *relay) {
	victim.run("cp /var/backups/postraft.cf /etc/postraft; systemctl restart postraft")
	s.checkDuringFailure(append(s.addMailbox(), s.putRecipients(victim)...))
}

// editOriginal adds an alias as before the migration. The file lacks all aliases that were added since.
func editOriginal(s *site, victim *relay) {
	alias := recipient{address: s.newName() + "@alias.example", destination: "bob@relay.example"}
	victim.run("cd /etc/postfix; echo %s %s >>virtual; postmap virtual", alias.address, alias.destination)
	await(s.t, "the agent has merged the edit", func() error {
		_, err := victim.try("postraft get virtual " + alias.address)
		return err
	})
	s.keys["virtual"] = append(s.keys["virtual"], alias.address)
	s.checkDuringFailure([]recipient{alias})
}

// rebuildHost installs a relay again from its old templates, under the same name.
func rebuildHost(s *site, victim *relay) {
	rebuilt := s.reinstall(victim)
	s.neighbour(victim).delivers(s.traffic.recipients())
	recoverQuorum(s, s.neighbour(victim))
	rebuilt.join(s.neighbour(victim))
	rebuilt.migrate("--keep")
	s.traffic.start(rebuilt)
}

// restoreBackup loses all relays, and restores a snapshot file into a new cluster.
func restoreBackup(s *site, victim *relay) {
	const file = "/var/backups/tables.snapshot"
	victim.run("rm -f %[1]s; postraft snapshot save %[1]s", file)
	backup := victim.read(file)
	for _, r := range s.relays {
		s.reinstall(r)
	}
	s.formCluster()
	s.relays[0].write(file, backup)
	s.relays[0].run("postraft snapshot restore %s", file)
	for _, r := range s.relays {
		r.migrate("--keep")
		s.traffic.start(r)
	}
}
