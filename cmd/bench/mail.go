package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"postraft/cmd/internal/kit"
)

// The load of the scenario mail.
const (
	mailSessions  = 8
	accessEntries = 5000
	mailRecipient = "user@example.com" // smtp-source -N puts a number before it

	warmUpMessages = 4 * mailSessions
)

// mailTables are the tables of a relay, by name. Each is both an lmdb database and a raft table.
func mailTables() map[string]string {
	var aliases, recipients, access strings.Builder
	for i := range entries {
		fmt.Fprintf(&aliases, "%d%s mailbox%d@example.net\n", i, mailRecipient, i)
		fmt.Fprintf(&recipients, "mailbox%d@example.net OK\n", i)
	}
	for i := range accessEntries {
		fmt.Fprintf(&access, "spammer%d.example REJECT\n", i)
	}
	return map[string]string{
		"aliases":    aliases.String(),
		"recipients": recipients.String(),
		"transport":  "example.net discard:backend\n",
		"access":     access.String(),
	}
}

func (b *bench) writeMailTables() {
	b.writeMainCF("")
	for name, text := range mailTables() {
		kit.Must(b, os.WriteFile(b.path(name), []byte(text), 0o644))
		kit.Must(b, b.command("postmap", "-c", b.dir, "lmdb:"+b.path(name)))
	}
}

// A contender is a Postfix instance that reads the tables in one way, with its results.
type contender struct {
	name     string
	relay    *relay
	tableCPU func() time.Duration // of the processes that serve the tables; nil if there are none

	messageFile string   // empty means the short message of smtp-source(1)
	traffic     *traffic // sent in place of the messages of smtp-source(1), unless it is nil

	rates []float64       // messages a second, in each round
	cpu   []time.Duration // of tableCPU for each message, in each round

	totalCPU []time.Duration // as cpu, but with all processes of Postfix
}

// rate returns the median of the messages a second, for a table.
func (c *contender) rate() string {
	return fmt.Sprintf("%.0f/s", median(c.rates))
}

// mail sends real messages through smtpd(8) and cleanup(8). Unlike a tight loop of lookups, that includes the cost of waking the
// table service up for each lookup.
func mail(b *bench) {
	if os.Geteuid() != 0 {
		fmt.Fprintln(b.out, "LEFT OUT: this scenario needs root, postfix and postfix-lmdb")
		return
	}
	contenders := b.startContenders()
	b.measureInTurn(contenders)

	ours := contenders[0]
	b.row("tables", "messages", "ratio of postraft")
	b.row(ours.name, ours.rate())
	for _, c := range contenders[1:] {
		b.row(c.name, c.rate(), ratio(ours.rates, c.rates))
	}

	minimal, local := contenders[1], contenders[3]
	fmt.Fprintf(b.out, "The minimal server reaches %s of the rate with lmdb:.\n", ratio(minimal.rates, local.rates))
}

// startContenders starts four instances with the same tables: in postraft, the minimal server, proxymap(8) and local files.
func (b *bench) startContenders() []*contender {
	agent := b.startAgents(1)[0]
	b.writeMailTables()
	var sources []string
	for name := range mailTables() {
		agent.postraft("table", "import", name, b.path(name))
		sources = append(sources, b.path(name))
	}

	frontEnd := "postraft_proxymap -n proxymap --run-dir " + agent.Path("run")
	stock := "proxymap -o max_use=1000000 -o max_idle=1h" // The same processes serve all rounds, as with the other servers.
	databases := "lmdb:" + b.dir + string(filepath.Separator)
	ours := b.startRelay(relayConfig{tablePrefix: "proxy:raft:", proxymap: frontEnd})
	minimal := b.startRelay(relayConfig{
		tablePrefix:  "proxy:" + minimalType + b.dir + string(filepath.Separator),
		proxymap:     stock,
		moreSettings: "proxymap_service_name = minimal\n",
	})
	b.startMinimalServer(minimal.Path("q/private/minimal"), sources...)
	proxied := b.startRelay(relayConfig{tablePrefix: "proxy:" + databases, proxymap: stock})
	local := b.startRelay(relayConfig{tablePrefix: databases, proxymap: stock})
	return []*contender{
		{name: "proxy:raft:", relay: ours},
		{name: "minimal server", relay: minimal},
		{name: "proxy:lmdb:", relay: proxied},
		{name: "lmdb:", relay: local},
	}
}

// measureInTurn measures each contender in each round, after one round to warm up.
func (b *bench) measureInTurn(contenders []*contender) {
	for round := range b.rounds + 1 {
		for _, c := range contenders {
			if err := c.measure(b, round == 0); err != nil {
				b.Fatalf("%s: %v", c.name, err)
			}
		}
	}
}

// send returns when the relay has accepted some messages.
func (c *contender) send(b *bench, messages int) error {
	if c.traffic != nil {
		return c.traffic.send(c.relay.SMTP, messages)
	}
	args := []string{"-s", fmt.Sprint(mailSessions), "-m", fmt.Sprint(messages), "-d", "-N",
		"-f", "sender@example.org", "-t", mailRecipient}
	if c.messageFile != "" {
		args = append(args, "-F", c.messageFile)
	}
	return b.command("smtp-source", append(args, c.relay.SMTP)...)
}

// measure sends one round of messages. The warm-up round starts Postfix's daemons, and is not recorded.
func (c *contender) measure(b *bench, warmUp bool) error {
	messages := b.messages
	if warmUp {
		messages = warmUpMessages
	}
	var cpuBefore time.Duration
	if c.tableCPU != nil {
		cpuBefore = c.tableCPU()
	}
	postfixBefore := c.relay.cpuTime()
	began := time.Now()
	err := c.send(b, messages)
	took := time.Since(began)
	if err != nil {
		return err
	}
	if err := c.relay.awaitDeliveries(b, messages); err != nil || warmUp {
		return err
	}
	c.rates = append(c.rates, float64(messages)/took.Seconds())
	total := c.relay.cpuTime() - postfixBefore
	if c.tableCPU != nil {
		ofTables := c.tableCPU() - cpuBefore
		c.cpu = append(c.cpu, ofTables/time.Duration(messages))
		total += ofTables
	}
	c.totalCPU = append(c.totalCPU, total/time.Duration(messages))
	return nil
}
