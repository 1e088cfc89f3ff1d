package routing

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/pattern"
	"postraft/ops/api"
	"postraft/ops/route"
	"postraft/ops/tables"
)

// An arrival is where the copies of one real message have gone.
type arrival struct {
	copies map[string]string // the transport of each copy that has arrived, by address
	fails  bool              // the message was refused or discarded, or a copy has bounced or waits
}

// TestEffects_LikePostfix ensures that a change of a sound site reports a problem exactly if real messages show harm that nobody has asked
// for, and that the offline check agrees with the agent's. PROBLEM_SEED chooses other sites.
func TestEffects_LikePostfix(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("PROBLEM_SEED"), "1"), 10, 64)
	kit.Must(t, err)
	e := &experiment{lab: newLab(t), site: &changingSite{}, seen: map[string]int{}}
	e.lab.network.serve(hopPort, e.site.serveHop)
	e.lab.client.OnReview = func(review api.Review) { e.review = review }

	const changesPerSite = 20
	total := numberOfCases(t, changesPerSite)
	for i := uint64(0); e.seen["changes"] < total; i++ {
		e.site.resetSound(rand.New(rand.NewPCG(seed, i)))
		for name := range e.site.tables {
			e.upload(name)
		}
		e.restartForEffects()
		before := e.sendToAll(e.site.addresses())
		for goal := e.seen["changes"] + changesPerSite; e.seen["changes"] < goal; {
			before = e.tryWish(e.site.wish(), before)
		}
	}
	t.Logf("%v", e.seen)
	if t.Failed() {
		e.lab.dump()
	} else if min(e.seen["harmless"], e.seen["harmful"]) < total/10 {
		t.Errorf("the changes are too one-sided: %v", e.seen)
	}
}

// restartForEffects starts Postfix anew. Its daemons remember the transport for "*", and avoid a transport that has failed.
func (e *experiment) restartForEffects() {
	e.lab.reset()
	e.lab.configure(changingSiteMainCF+effectMainCF, "25 inet n - n - - smtpd\n")
	e.lab.startPostfix()
}

func typeOfTable(name string) string {
	switch name {
	case "headers":
		return dict.TypeRegexp
	case "networks":
		return dict.TypeCIDR
	default:
		return dict.TypeHash
	}
}

// upload makes a raft table equal to that of the site.
func (e *experiment) upload(name string) {
	content, _, err := pattern.Load(strings.NewReader(e.site.text(name)), typeOfTable(name), dict.SourceOptions{})
	kit.Must(e.lab.t, err)
	_, err = e.lab.client.Import(e.lab.t.Context(), name, tables.ImportOptions{Type: typeOfTable(name), Force: true}, content.All())
	kit.Must(e.lab.t, err)
}

// tryWish makes a change, judges its review, and reverts it if it is harmful. It returns where mail goes afterwards.
func (e *experiment) tryWish(w wish, before map[string]arrival) map[string]arrival {
	if w.edit.table == "bcc" && before[w.edit.key].fails {
		return before // Postfix rejects the address, so no message could show what becomes of its copy.
	}
	edits, revert := e.site.apply([]edit{w.edit})
	if len(edits) == 0 || e.site.mailbox() == "" {
		e.revert(revert)
		return before
	}
	e.upload(w.edit.table)
	review := e.review
	if w.edit.table == "transport" {
		e.restartForEffects()
	}

	after := e.sendToAll(slices.Concat(slices.Collect(maps.Keys(before)), e.site.addresses()))
	harm := e.harmOf(w, before, after)
	e.seen["changes"]++
	// No message can show a bad next hop for an address that is forwarded or relocated.
	isLatent := w.name == "next hop" && before[w.edit.key].copies[w.edit.key] == ""
	if (harm != "") != (len(review.Problems) > 0) && !isLatent {
		e.lab.t.Errorf("%s: %v: Postfix shows the harm %q, but the review is %v\nbefore %v\nafter %v\n%v",
			w.name, w.edit, harm, review.Problems, before, after, e.site.tables)
	}
	if harm == "" {
		e.seen["harmless"]++
		current := e.site.addresses()
		maps.DeleteFunc(after, func(address string, _ arrival) bool { return !slices.Contains(current, address) })
		return after
	}
	e.seen["harmful"]++
	e.seen[w.name]++
	e.compareOffline()
	e.revert(revert)
	return before
}

func (e *experiment) revert(edits []edit) {
	if len(edits) == 0 {
		return
	}
	e.site.apply(edits)
	e.upload(edits[0].table)
	if edits[0].table == "transport" {
		e.restartForEffects()
	}
}

// harmOf returns the first thing that has gone wrong with a wish, or "".
func (e *experiment) harmOf(w wish, before, after map[string]arrival) string {
	if w.delivers != "" && after[w.delivers].fails {
		return "mail for " + w.delivers + " fails"
	}
	if user := w.edit.key; w.name == "add a user" && e.site.tables["aliases"][user] == "" && !after[user].fails && after[user].copies[user] == "" {
		return "a catch-all takes the mail for " + user
	}
	addresses := slices.Sorted(maps.Keys(before))
	if w.blocks != (route.Mail{}) {
		working := addresses[slices.IndexFunc(addresses, func(address string) bool { return !before[address].fails })]
		if e.sendOne(w.blocks, working, "blocked")[0] != '5' {
			return "the message is not blocked"
		}
	}
	for _, address := range addresses {
		was, is := before[address], after[address]
		switch {
		case was.fails || address == w.ends:
		case is.fails:
			return "mail for " + address + " is lost"
		case was.copies[address] != "" && is.copies[address] == "":
			return "mail for " + address + " misses its mailbox"
		case w.edit.key == "*" && was.copies[address] != is.copies[address]:
			return "mail for " + address + " goes to another server"
		}
	}
	return ""
}

// sendOne sends a message from a stranger, unless mail names its sender or its client, and returns the reply.
func (e *experiment) sendOne(mail route.Mail, to, id string) string {
	mail.To = to
	mail.From = cmp.Or(mail.From, fmt.Sprintf("round%d@sender.test", e.round))
	mail.Client = cmp.Or(mail.Client, "unknown[198.51.100.7]")
	mail.Helo = "mail.sender.test"
	e.seen["messages"]++
	return e.lab.send(question{Mail: mail, port: "25"}, e.messageID(id), false)
}

func (e *experiment) sendToAll(addresses []string) map[string]arrival {
	e.round++
	replies := map[string]string{}
	for _, address := range slices.Compact(slices.Sorted(slices.Values(addresses))) {
		replies[address] = e.sendOne(route.Mail{}, address, address)
	}
	e.awaitQueue()

	fates := e.fatesOfRound()
	arrivals := map[string]arrival{}
	for address, reply := range replies {
		f := fates[e.messageID(address)]
		if reply[0] != '2' || f == nil || len(f.copies) == 0 {
			arrivals[address] = arrival{fails: true}
			continue
		}
		got := arrival{copies: map[string]string{}, fails: f.queued}
		for _, described := range f.copies {
			fields := strings.Fields(described)
			if fields[1] == string(route.StatusDelivered) {
				got.copies[fields[0]] = fields[2]
			} else {
				got.fails = true
			}
		}
		arrivals[address] = got
	}
	return arrivals
}

// compareOffline ensures that the files of the site have the problems that the agent finds.
func (e *experiment) compareOffline() {
	t := e.lab.t
	dir := t.TempDir()
	for name := range e.site.tables {
		file := strings.TrimSuffix(name+"."+typeOfTable(name), ".hash")
		kit.Must(t, os.WriteFile(filepath.Join(dir, file), []byte(e.site.text(name)), 0o644))
	}
	offline := exec.Command(e.lab.Agent.Program, "check", "--offline", "--json", "--config-dir", e.lab.Path("etc"), "--tables", dir)
	out, _ := offline.Output() // Problems make it exit 1, and any other failure leaves no JSON.
	var fromFiles api.Review
	kit.Must(t, json.Unmarshal(out, &fromFiles))
	fromAgent, err := e.lab.client.Check(t.Context(), nil)
	kit.Must(t, err)
	fromAgent.Problems = slices.DeleteFunc(fromAgent.Problems, e.isReusedAddress)

	summarize := func(review api.Review) []string {
		var lines []string
		for _, problem := range review.Problems {
			lines = append(lines, fmt.Sprint(problem.Kind, " ", problem.Table, " ", problem.Key))
		}
		return slices.Sorted(slices.Values(lines))
	}
	if !slices.Equal(summarize(fromFiles), summarize(fromAgent)) {
		t.Errorf("the offline check finds %v, but the agent %v", fromFiles.Problems, fromAgent.Problems)
	}
}

// isReusedAddress reports whether a problem rightly names a mailbox whose address was closed before it was added. Only the history shows
// that order, so no check of the files can find it.
func (e *experiment) isReusedAddress(problem api.Problem) bool {
	hasMailbox := e.site.tables["recipients"][problem.Key] != ""
	hasEntry := e.site.tables[problem.Table][problem.Key] != ""
	return hasMailbox && hasEntry && strings.HasSuffix(problem.Message, "has closed the address before")
}
