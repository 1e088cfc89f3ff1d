package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// relayMainCF configures a relay that checks and rewrites each message, and then discards it. Its arguments are the relay's
// directory, the directory of the daemons, and the prefix of the table names.
const relayMainCF = `compatibility_level = 3.6
queue_directory = %[1]s/queue
data_directory = %[1]s/data
meta_directory = %[1]s
maillog_file = %[1]s/log
maillog_file_prefixes = %[1]s
daemon_directory = %[2]s
myhostname = relay.example.com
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
virtual_alias_maps = %[3]saliases
relay_recipient_maps = %[3]srecipients
transport_maps = %[3]stransport
smtpd_sender_restrictions = check_sender_access %[3]saccess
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
	dir       string
	address   string // for SMTP
	delivered int    // messages so far
}

// noMailTables is the tablePrefix of a relay whose moreSettings replace all the mailTables.
const noMailTables = "static:"

// A relayConfig has what relays differ in.
type relayConfig struct {
	name         string
	tablePrefix  string // of the names of the mailTables
	proxymap     string // the command of that service in master.cf
	moreSettings string // lines for main.cf
}

func (b *bench) startRelay(config relayConfig) (*relay, error) {
	dir, err := os.MkdirTemp("/dev/shm", "pb-"+config.name)
	if err != nil {
		return nil, err
	}
	b.atEnd = append(b.atEnd, func() { os.RemoveAll(dir) })
	ports, err := freePorts(1)
	if err != nil {
		return nil, err
	}
	daemons := b.path(config.name + "-daemons") // /dev/shm may forbid programs.
	if err := b.linkDaemons(daemons); err != nil {
		return nil, err
	}
	dynamicMaps, _ := os.ReadFile("/etc/postfix/dynamicmaps.cf") // Not every Postfix has the file.
	processLimit := "-"
	if strings.HasPrefix(config.proxymap, "postraft") {
		processLimit = "1"
	}
	files := map[string]string{
		"main.cf":        overridden(fmt.Sprintf(relayMainCF, dir, daemons, config.tablePrefix), config.moreSettings),
		"master.cf":      fmt.Sprintf(relayMasterCF, ports[0], processLimit, config.proxymap),
		"dynamicmaps.cf": string(dynamicMaps),
		"postfix-files":  queueDirectories(),
	}
	settled := time.Now().Add(-time.Minute) // Postfix waits for configuration files that have just changed.
	for file, text := range files {
		path := filepath.Join(dir, file)
		if err := errors.Join(os.WriteFile(path, []byte(text), 0o644), os.Chtimes(path, settled, settled)); err != nil {
			return nil, err
		}
	}
	if err := errors.Join(os.Chmod(dir, 0o755), os.Mkdir(filepath.Join(dir, "queue"), 0o755)); err != nil {
		return nil, err
	}
	if err := b.command("install", "-d", "-o", "postfix", filepath.Join(dir, "data")); err != nil {
		return nil, err
	}
	if err := b.command("postfix", "-c", dir, "start"); err != nil {
		log, _ := os.ReadFile(filepath.Join(dir, "log"))
		return nil, fmt.Errorf("%w%s", err, log)
	}
	b.atEnd = append(b.atEnd, func() { exec.Command("postfix", "-c", dir, "stop").Run() })
	return &relay{dir: dir, address: ports[0]}, nil
}

// queueDirectories returns the lines of postfix-files that make Postfix create its queue. The other lines concern the installation.
func queueDirectories() string {
	meta, _ := exec.Command("postconf", "-h", "meta_directory").Output() // After an error, Postfix says what is missing.
	all, _ := os.ReadFile(filepath.Join(strings.TrimSpace(string(meta)), "postfix-files"))
	var lines strings.Builder
	for line := range strings.Lines(string(all)) {
		if strings.HasPrefix(line, "$queue_directory") {
			lines.WriteString(line)
		}
	}
	return lines.String()
}

// linkDaemons makes a daemon directory with Postfix's own daemons and the front end.
func (b *bench) linkDaemons(dir string) error {
	system, err := exec.Command("postconf", "-h", "daemon_directory").Output()
	if err != nil {
		return fmt.Errorf("find Postfix's daemons: %w", err)
	}
	programs, _ := filepath.Glob(filepath.Join(strings.TrimSpace(string(system)), "*")) // The pattern is valid.
	frontEnd, err := filepath.Abs(filepath.Join(b.bin, "postraft-proxymap"))
	if err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	targets := map[string]string{}
	for _, program := range programs {
		targets[filepath.Base(program)] = program
	}
	targets["postraft_proxymap"] = frontEnd
	for name, target := range targets {
		if err := os.Symlink(target, filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// awaitDeliveries waits until the log shows that this many more messages have reached the transport that the tables name.
func (r *relay) awaitDeliveries(b *bench, messages int) error {
	r.delivered += messages
	return b.waitFor("the delivery of all messages", func() error {
		log, err := os.ReadFile(filepath.Join(r.dir, "log"))
		if err != nil {
			return err
		}
		if sent := bytes.Count(log, []byte("status=sent (backend)")); sent != r.delivered {
			return fmt.Errorf("%d of %d are delivered; the log ends with: %s", sent, r.delivered, log[max(0, len(log)-500):])
		}
		return nil
	})
}

// allDaemons makes cpuTimeOf count every process of the instance, also those that have exited.
const allDaemons = ""

// Positions in /proc/PID/stat, counted from the field after the name of the command; see proc(5).
const (
	statParent         = 1
	statChildrenUser   = 13
	statChildrenSystem = 14
	statTick           = 10 * time.Millisecond
)

// cpuTimeOf returns the CPU time of the instance's running processes of a daemon.
func (r *relay) cpuTimeOf(daemon string) time.Duration {
	pidFile, _ := os.ReadFile(filepath.Join(r.dir, "queue/pid/master.pid")) // After an error, no process matches.
	master := strings.TrimSpace(string(pidFile))
	stats, _ := filepath.Glob("/proc/[0-9]*/stat")
	var total time.Duration
	for _, path := range stats {
		stat, _ := os.ReadFile(path) // The process may have exited.
		pid, rest, _ := strings.Cut(string(stat), " (")
		command, rest, _ := strings.Cut(rest, ") ")
		fields := strings.Fields(rest)
		if len(fields) <= statChildrenSystem {
			continue
		}
		if fields[statParent] == master && (daemon == allDaemons || daemon == command) {
			number, _ := strconv.Atoi(pid)
			total += cpuTime(number)
		}
		if pid == master && daemon == allDaemons {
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
