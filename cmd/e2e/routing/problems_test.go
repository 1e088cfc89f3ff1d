package routing

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/route"
	"postraft/ops/tables"
	"postraft/proxy/postcmd"
)

// An experience is what Postfix has done with one real message.
type experience struct {
	faults   []string // the copies that bounce or wait, or the reply
	flawless bool     // the message was accepted, and every copy has arrived
}

// An experiment changes a site, and compares the reported problems with real messages before and after each change.
type experiment struct {
	lab    *lab
	site   *changingSite
	review api.Review // of the last change
	round  int
	seen   map[string]int
}

// TestProblems_LikePostfix ensures that a change reports a problem exactly if a message that was delivered before, or one for
// an alias that the change writes, now fails because of the tables. PROBLEM_SEED chooses other sites.
func TestProblems_LikePostfix(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("PROBLEM_SEED"), "1"), 10, 64)
	kit.Must(t, err)
	e := &experiment{lab: newLab(t), site: &changingSite{}, seen: map[string]int{}}
	e.lab.network.serve(hopPort, e.site.serveHop)
	e.lab.network.serveFilter(10024, 10025)
	e.lab.client.OnReview = func(review api.Review) { e.review = review }

	const changesPerSite = 20
	total := numberOfCases(t, changesPerSite)
	for i := uint64(0); e.seen["changes"] < total && !t.Failed(); i++ {
		e.startSite(rand.New(rand.NewPCG(seed, i)))
		before := e.sendAll()
		for goal := e.seen["changes"] + changesPerSite; e.seen["changes"] < goal && !t.Failed(); {
			var revert []edit
			before, revert = e.try(e.site.change(), before)
			// Most faults are repaired, so that there is mail left to break.
			if revert != nil && e.site.random.IntN(4) > 0 {
				before, _ = e.try(revert, before)
			}
		}
	}

	t.Logf("%v", e.seen)
	if t.Failed() {
		e.lab.dump()
	}
	for _, what := range []string{"harmless", "harmful", "unknown-recipient", "alias-loop", "invalid-action", "unknown-transport"} {
		if e.seen[what] < e.seen["changes"]/100 {
			t.Errorf("only %d of %d changes have: %s", e.seen[what], e.seen["changes"], what)
		}
	}
}

// startSite starts Postfix with new tables and settings.
func (e *experiment) startSite(random *rand.Rand) {
	e.lab.reset()
	e.site.reset(random)
	for name := range e.site.tables {
		e.importTable(name)
	}
	mainCF, masterCF := e.site.settings()
	e.lab.configure(changingSiteMainCF+mainCF, masterCF)
	e.lab.startPostfix()
}

func (e *experiment) importTable(name string) {
	content, _, err := dict.LoadSource(strings.NewReader(e.site.text(name)), dict.SourceOptions{})
	kit.Must(e.lab.t, err)
	_, err = e.lab.client.Import(e.lab.t.Context(), name, tables.ImportOptions{Force: true}, content.All())
	kit.Must(e.lab.t, err)
}

// try makes a change and judges its review. It returns what Postfix does afterwards and, if the change has problems, the
// edits that revert it.
func (e *experiment) try(edits []edit, before map[string]experience) (after map[string]experience, revert []edit) {
	edits, revert = e.site.apply(edits)
	t := e.lab.t
	switch {
	case len(edits) == 0:
		return before, nil
	case len(edits) > 1:
		e.importTable(edits[0].table)
	case edits[0].value == "":
		_, err := e.lab.client.Delete(t.Context(), edits[0].table, []byte(edits[0].key), false)
		kit.Must(t, err)
	default:
		kit.Must(t, e.lab.client.Put(t.Context(), edits[0].table, []byte(edits[0].key), []byte(edits[0].value), false))
	}
	e.seen["changes"]++
	for _, problem := range e.review.Problems {
		e.seen[string(problem.Kind)]++
	}

	after = e.sendAll()
	complaint := e.judge(edits, before, after)
	if complaint != "" {
		t.Errorf("%s\nchange %v, reverted by %v\nreview %+v\nbefore %v\nafter %v\n%s%s%s%s", complaint, edits, revert, e.review, before, after,
			e.site.text("aliases"), e.site.text("recipients"), e.site.text("domains"), e.site.text("transport"))
	}
	if len(e.review.Problems) == 0 {
		return after, nil
	}
	return after, revert
}

// judge returns what is wrong with the review of a change, or "". For a message that had failed before and now fails in
// another way, both a report and silence are right.
func (e *experiment) judge(edits []edit, before, after map[string]experience) string {
	// The warning about a domain without recipients is the only notice that does not report something unchecked.
	reportsGap := func(notice string) bool { return !strings.Contains(notice, "deletes the last recipients of") }
	if e.review.Unchecked > 0 || slices.ContainsFunc(e.review.Notices, reportsGap) {
		return "the review is incomplete"
	}
	// This site's client may relay, so it cannot see a domain go. TestEffects_LikePostfix judges that.
	if edits[0].table == "domains" && edits[0].value == "" {
		return ""
	}
	reported := map[string]bool{}
	isGrouped := false
	for _, problem := range e.review.Problems {
		if problem.Kind == api.DomainNotHosted && e.site.tables["domains"]["maybe.test"] == "" {
			continue
		}
		reported[problem.Key] = true
		isGrouped = isGrouped || problem.Count > 1
	}

	verdict := "harmless"
	for _, key := range slices.Sorted(maps.Keys(after)) {
		was, existed := before[key]
		isNew := !existed || slices.ContainsFunc(edits, func(e edit) bool { return e.key == key })
		isBroken := len(after[key].faults) > 0 && (was.flawless || (isNew && len(was.faults) == 0))
		failsAnew := slices.ContainsFunc(after[key].faults, func(fault string) bool { return !slices.Contains(was.faults, fault) })

		// A bad transport is one problem, however many aliases lead there, and so is any cause with many effects.
		isCovered := reported[key] || isGrouped || (edits[0].table == "transport" && reported[edits[0].key])
		switch {
		case isBroken && !isCovered:
			return "miss: " + key
		case reported[key] && !failsAnew && !(isNew && len(after[key].faults) > 0):
			return "false alarm: " + key
		case isBroken:
			verdict = "harmful"
		}
	}
	for key := range reported {
		_, wasSent := after[key]
		if !wasSent {
			return "no message shows the problem of " + key
		}
	}
	if verdict == "harmless" && len(reported) > 0 {
		verdict = "failed before, and reported"
	}
	e.seen[verdict]++
	return ""
}

// questions returns a message for each entry that can have a problem, by its key. The sender is new in each round, because
// the daemons cache the route for each pair of sender and recipient.
func (e *experiment) questions() map[string]route.Mail {
	from := fmt.Sprintf("round%d@sender.test", e.round)
	mails := map[string]route.Mail{"@old.test": {From: from, To: "keep@old.test"}}
	for key := range e.site.tables["aliases"] {
		if isAliasAddress(key) {
			mails[key] = route.Mail{From: from, To: key}
		} else if key == "@alias.test" {
			mails[key] = route.Mail{From: from, To: "whoever" + key}
		}
	}
	for _, domain := range mailboxDomains {
		mails[domain] = route.Mail{From: from, To: "keep@" + domain}
	}
	for _, name := range senderNames {
		mails[name+"@sender.test"] = route.Mail{From: name + "@sender.test", To: "friend@far.test"}
	}
	return mails
}

// sendAll sends all questions, and waits for their fates.
func (e *experiment) sendAll() map[string]experience {
	e.round++
	replies := map[string]string{}
	for key, mail := range e.questions() {
		mail.Client = insideClient
		mail.Helo = "pc.corp.test"
		replies[key] = e.lab.send(question{Mail: mail, port: "25"}, e.messageID(key), false)
		e.seen["messages"]++
	}
	e.awaitQueue()

	fates := e.fatesOfRound()
	experiences := map[string]experience{}
	for key, reply := range replies {
		switch reply[0] {
		case '4':
			experiences[key] = experience{faults: []string{reply[:len("451 4.3.5")]}}
		case '5':
			experiences[key] = experience{}
		default:
			experiences[key] = e.experienceOf(fates[e.messageID(key)])
		}
	}
	return experiences
}

func (e *experiment) messageID(key string) string {
	return fmt.Sprintf("%d.%x@lab", e.round, key)
}

// experienceOf classifies the copies of an accepted message.
func (e *experiment) experienceOf(f *fate) experience {
	if f == nil || len(f.copies) == 0 {
		e.lab.dump()
		e.lab.t.Fatal("the log lacks the fate of a message")
	}
	result := experience{flawless: true}
	for _, described := range f.copies {
		fields := strings.Fields(described)
		address, status := fields[0], fields[1]
		if status == string(route.StatusDelivered) {
			continue
		}
		result.flawless = false
		result.faults = append(result.faults, address+" "+status)
	}
	return result
}

// awaitQueue waits until the log has the fate of every message so far.
func (e *experiment) awaitQueue() {
	l := e.lab
	testkit.Eventually(l.t, "the queue", func() error {
		if len(l.QueueFiles("incoming", "active", "incoming", "active")) > 0 {
			return errors.New("it is not empty")
		}
		return nil
	})

	// postlogd(8) writes lines in the order of their arrival.
	marker := endOfRound(e.round)
	_, err := postcmd.RunPostfix(l.t.Context(), l.Path("etc"), "postlog", nil, nil, marker)
	kit.Must(l.t, err)
	testkit.Eventually(l.t, "the marker", func() error {
		if !strings.Contains(l.Log(), marker) {
			return errors.New("the log lacks it")
		}
		return nil
	})
}

func endOfRound(round int) string {
	return fmt.Sprintf("end of round %d.", round)
}

// fatesOfRound returns the fates of the latest messages. Parsing the whole log in each round would take quadratic time.
func (e *experiment) fatesOfRound() map[string]*fate {
	log := e.lab.Log()
	start := max(strings.LastIndex(log, endOfRound(e.round-1)), 0)
	return e.lab.fatesIn(log[start:])
}

// numberOfCases returns the size of an experiment. PROBLEM_CASES overrides it.
func numberOfCases(t *testing.T, quick int) int {
	count, err := strconv.Atoi(cmp.Or(os.Getenv("PROBLEM_CASES"), strconv.Itoa(testkit.Size(quick, 1000))))
	kit.Must(t, err)
	return count
}
