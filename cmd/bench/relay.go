package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"postraft/cmd/internal/kit"
)

// relayMainCF configures a relay that checks and rewrites each message, and then discards it. Its argument is the prefix of the table
// names.
const relayMainCF = `myhostname = relay.example.com
mydestination =
mynetworks = 192.0.2.1
inet_interfaces = 127.0.0.1
inet_protocols = ipv4
alias_maps =
alias_database =
local_recipient_maps =
smtpd_peername_lookup = no
smtpd_client_event_limit_exceptions = static:all
in_flow_delay = 0
default_transport = error
relay_domains = example.net
virtual_alias_domains = example.com
virtual_alias_maps = %[1]saliases
relay_recipient_maps = %[1]srecipients
transport_maps = %[1]stransport
smtpd_sender_restrictions = check_sender_access %[1]saccess
proxy_read_maps = $virtual_alias_maps $relay_recipient_maps $transport_maps $smtpd_sender_restrictions
`

// relayMasterCF has the SMTP address and the command of the proxymap service as its arguments.
const relayMasterCF = `%s inet n - n - - smtpd
proxymap unix - - n - %s %s
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
rewrite unix - - n - - trivial-rewrite
bounce unix - - n - 0 bounce
defer unix - - n - 0 bounce
trace unix - - n - 0 bounce
error unix - - n - - error
retry unix - - n - - error
discard unix - - n - - discard
postlog unix-dgram n - n - 1 postlogd
`

// A relay is a private Postfix instance that receives mail. Its queue and its log are in memory.
type relay struct {
	*kit.Relay
	delivered int // messages so far
}

// noMailTables is the tablePrefix of a relay whose moreSettings replace all the mailTables.
const noMailTables = "static:"

// A relayConfig has what relays differ in.
type relayConfig struct {
	tablePrefix  string // of the names of the mailTables
	proxymap     string // the command of that service in master.cf
	moreSettings string // lines for main.cf
}

func (b *bench) startRelay(config relayConfig) *relay {
	r := &relay{Relay: kit.NewRelay(b.newPostfix())}
	processLimit := "-"
	if strings.HasPrefix(config.proxymap, "postraft") {
		processLimit = "1"
	}
	r.Write("main.cf", r.BaseSettings()+overridden(fmt.Sprintf(relayMainCF, config.tablePrefix), config.moreSettings))
	r.Write("master.cf", fmt.Sprintf(relayMasterCF, r.SMTP, processLimit, config.proxymap))
	kit.Must(b, r.TryStart())
	return r
}

func (b *bench) newPostfix() *kit.Postfix {
	return kit.NewPostfixIn(b, kit.MemoryDir(b), filepath.Join(b.bin, "postraft-proxymap"))
}

// awaitDeliveries waits until the log shows that this many more messages have reached the transport that the tables name.
func (r *relay) awaitDeliveries(b *bench, messages int) error {
	r.delivered += messages
	return b.waitFor("the delivery of all messages", func() error {
		log := r.Log()
		if sent := strings.Count(log, "status=sent (backend)"); sent != r.delivered {
			return fmt.Errorf("%d of %d are delivered; the log ends with: %s", sent, r.delivered, log[max(0, len(log)-500):])
		}
		return nil
	})
}

// Positions in /proc/PID/stat, counted from the field after the name of the command; see proc(5).
const (
	statParent         = 1
	statChildrenUser   = 13
	statChildrenSystem = 14
	statTick           = 10 * time.Millisecond
)

// cpuTime returns the CPU time of all processes of the instance, also those that have exited.
func (r *relay) cpuTime() time.Duration {
	pidFile, _ := os.ReadFile(r.Path("q/pid/master.pid")) // After an error, no process matches.
	master := strings.TrimSpace(string(pidFile))
	stats, _ := filepath.Glob("/proc/[0-9]*/stat")
	var total time.Duration
	for _, path := range stats {
		stat, _ := os.ReadFile(path) // The process may have exited.
		pid, rest, _ := strings.Cut(string(stat), " (")
		_, rest, _ = strings.Cut(rest, ") ")
		fields := strings.Fields(rest)
		if len(fields) <= statChildrenSystem {
			continue
		}
		if fields[statParent] == master {
			number, _ := strconv.Atoi(pid)
			total += cpuTime(number)
		}
		if pid == master {
			user, _ := strconv.Atoi(fields[statChildrenUser])
			system, _ := strconv.Atoi(fields[statChildrenSystem])
			total += time.Duration(user+system) * statTick
		}
	}
	return total
}

// cpuTime returns the CPU time of all threads of a process.
func cpuTime(pid int) time.Duration {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid)) // The pattern is valid.
	var total time.Duration
	for _, path := range threads {
		text, _ := os.ReadFile(path) // The thread may have exited.
		var nanoseconds int64
		fmt.Sscan(string(text), &nanoseconds)
		total += time.Duration(nanoseconds)
	}
	return total
}

// overridden returns two lists of settings as one that sets no parameter twice. postlogd(8) can block on its own warnings about that.
func overridden(base, more string) string {
	var kept strings.Builder
	for line := range strings.Lines(base) {
		if name, _, _ := strings.Cut(line, "="); !strings.Contains("\n"+more, "\n"+name+"=") {
			kept.WriteString(line)
		}
	}
	return kept.String() + more
}
