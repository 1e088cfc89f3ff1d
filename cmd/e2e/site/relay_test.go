package site

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A relay is a host that runs Postfix.
type relay struct {
	*host
	index       int    // in site.relays
	port        string // the name of its link at the bridge
	log         *mailLog
	traffic     *traffic // of the site
	stopTraffic func()   // set by traffic.start
}

// installRelay boots a relay, and starts its Postfix with local files and the database. It has no agent yet.
func (s *site) installRelay(index int) *relay {
	number := index + 1
	h := bootHost(s.t, fmt.Sprint("mx", number), s.programs)
	r := &relay{
		host:    h,
		index:   index,
		port:    fmt.Sprint("port", h.pid),
		log:     collectMailLog(h),
		traffic: &s.traffic,
	}
	s.db.connect(r, number)
	s.db.writeMapFile(r)
	r.runFile("relay")
	s.t.Cleanup(r.explainFailure)
	return r
}

// connect links a relay to the bridge, with the address 192.0.2.number.
func (db *database) connect(r *relay, number int) {
	// The process ID of the relay has no meaning on the database's host, so ip(8) enters only its network.
	output, err := exec.Command("nsenter", "--target", strconv.Itoa(db.pid), "--net",
		"ip", "link", "add", r.port, "up", "master", "lan", "type", "veth", "peer", "eth0", "netns", strconv.Itoa(r.pid)).CombinedOutput()
	if err != nil {
		db.t.Fatalf("connect %s: %v: %s", r.name, err, output)
	}
	r.run("ip link set eth0 address 02:00:00:00:00:%02x up", number)
	r.run("ip address add 192.0.2.%d/24 dev eth0; ip route add default via %s", number, databaseAddress)
}

// explainFailure prints the end of the relay's logs if the test has failed and the relay still exists.
func (r *relay) explainFailure() {
	if !r.t.Failed() {
		return
	}
	agent, err := r.try("postraft status || true; tail -n 12 /var/log/agent")
	if err == nil {
		r.t.Logf("%s:\n%s%s", r.name, agent, r.log.trouble())
	}
}

// join makes the relay a node of the member's cluster.
func (r *relay) join(member *relay) {
	r.t.Helper()
	member.run("postraft invite >/run/invitation")
	r.write("/run/invitation", member.read("/run/invitation"))
	r.run("postraft init --join - </run/invitation")
}

// migrate keeps postraft.cf as a template for later events, and switches Postfix to the raft tables.
func (r *relay) migrate(flags ...string) {
	r.t.Helper()
	r.run("cp /etc/postraft/postraft.cf /var/backups")
	r.run("postraft adopt --apply --yes %s", strings.Join(flags, " "))
}

func (r *relay) warnings() ([]string, error) {
	output, err := r.try("postraft status --json 2>/dev/null")
	if err != nil {
		return nil, err
	}
	var status struct {
		Warnings []string `json:"warnings"`
	}
	err = json.Unmarshal([]byte(output), &status)
	return status.Warnings, err
}

// awaitWarning waits for a warning that matches a regular expression, and returns it.
func (r *relay) awaitWarning(pattern string) string {
	r.t.Helper()
	var found string
	await(r.t, r.name+" warns about "+pattern, func() error {
		warnings, err := r.warnings()
		if err != nil {
			return err
		}
		i := slices.IndexFunc(warnings, regexp.MustCompile(pattern).MatchString)
		if i < 0 {
			return fmt.Errorf("the warnings are %q", warnings)
		}
		found = warnings[i]
		return nil
	})
	return found
}

// awaitNoWarning waits until status is quiet. One warning outlasts the repair: after a node has deferred all lookups while it caught
// up, smtpd(8) may have cached the failure, so status asks for a reload.
func (r *relay) awaitNoWarning() {
	r.t.Helper()
	await(r.t, r.name+" has no warning", func() error {
		warnings, err := r.warnings()
		if len(warnings) == 1 && strings.HasPrefix(warnings[0], "lookups were deferred") {
			r.followAdvice(warnings[0])
		}
		if len(warnings) > 0 {
			return fmt.Errorf("the warnings are %q", warnings)
		}
		return err
	})
}

// advisedCommand captures the command that a warning recommends, in quotes or after a colon.
var advisedCommand = regexp.MustCompile(`(?:"|: )((?:postraft|postfix|systemctl) [^";,]+)`)

// followAdvice runs the first command that a warning names, and confirms its plan if it asks.
func (r *relay) followAdvice(warning string) {
	r.t.Helper()
	match := advisedCommand.FindStringSubmatch(warning)
	if match == nil {
		r.t.Fatalf("the warning names no command: %s", warning)
	}
	command := match[1]
	r.t.Logf("    %s# %s", r.name, command)
	r.run("{ %s; } <<EOF\nyes\nEOF", command)
}

// drain stops the relay's traffic, and waits until its queue is empty.
func (r *relay) drain() {
	r.t.Helper()
	r.stopTraffic()
	r.log.awaitDelivery(r.log.pending())
}

// reinstall replaces a relay by a new host with the same name and address.
func (s *site) reinstall(old *relay) *relay {
	old.drain()
	s.db.run("ip link delete %s", old.port)
	old.destroy()
	s.relays[old.index] = s.installRelay(old.index)
	return s.relays[old.index]
}
