package site

import (
	"time"
)

// The events of this file make a relay slow instead of breaking it. They check invariant 4.

// slowLink imports a large table that Postfix does not use, which takes the victim minutes to receive.
func slowLink(s *site, victim *relay) {
	leader := s.neighbour(victim)
	leader.run("postraft transfer-leader --timeout 1m %s", leader.name)
	defer s.traffic.forbidDeferrals()()

	s.db.run("tc qdisc add dev %s root tbf rate 256kbit burst 16kb latency 100ms", victim.port)
	leader.run("od -An -v -w16 -tx8 -N 1600000 /dev/urandom | tr -d ' ' | sed 's/$/.example REJECT/' >/var/tmp/unused")
	leader.run("postraft table import unused /var/tmp/unused --force --timeout 10m >/dev/null 2>&1 </dev/null & echo $! >/run/import.pid")
	if s.toleratesFailure() {
		victim.awaitWarning("all tables may be stale") // Otherwise the import waits for the victim, which therefore lacks nothing.
	}
	s.checkDuringFailure(s.addWithout(victim))

	s.db.run("tc qdisc delete dev %s root", victim.port)
	await(s.t, "the import ends", func() error {
		_, err := leader.try("! kill -0 $(cat /run/import.pid)")
		return err
	})
}

// slowDisk makes each of the agent's fsync(2) calls take seconds.
func slowDisk(s *site, victim *relay) {
	defer s.traffic.forbidDeferrals()()
	victim.run("strace -f -p $(cat /run/agent.pid) -e trace=fsync,fdatasync -e inject=fsync,fdatasync:delay_enter=6s " +
		"-o /dev/null 2>/run/strace.log >/dev/null </dev/null & echo $! >/run/strace.pid")
	await(s.t, "strace has attached", func() error {
		_, err := victim.try("grep attached /run/strace.log || ! cat /run/strace.log")
		return err
	})
	s.checkDuringFailure(s.addWithout(victim))
	victim.run("kill $(cat /run/strace.pid)")
}

// slowFirstSync restarts an agent while the database makes all readers wait. The mailbox that was added while the agent was down must not
// be rejected there at any time.
func slowFirstSync(s *site, victim *relay) {
	const syncTime = 15 * time.Second
	s.awaitStandbyCopy(victim)
	defer s.traffic.forbidDeferrals()()

	victim.run("systemctl stop postraft")
	name := s.newName()
	added, unlock := s.db.addMailboxAndLock(name)
	s.keys["mailboxes"] = append(s.keys["mailboxes"], added.address)
	victim.run("systemctl start postraft")

	pace := time.Tick(200 * time.Millisecond)
	for end := time.Now().Add(syncTime); time.Now().Before(end); <-pace {
		victim.sendValid(added)
	}
	s.checkDuringFailure([]recipient{added})
	unlock()
}
