package routing

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/route"
)

// The clients that send each message.
const (
	strangerClient = "unknown[198.51.100.7]"
	officeClient   = "unknown[10.1.0.9]"
)

// questionText matches a question of a page, with all that it lists.
var questionText = regexp.MustCompile(`(?s)<div class="box warn"><h2>.*?type="checkbox" name="\w+"`)

// A message is what one client sends to one address.
type message struct {
	client  string
	address string
}

func (m message) name() string {
	return nameOf(m.address)
}

// withName returns the message for another name in the same domain.
func (m message) withName(name string) message {
	return message{client: m.client, address: name + strings.TrimPrefix(m.address, m.name())}
}

func nameOf(address string) string {
	name, _, _ := strings.Cut(address, "@")
	return name
}

// An observation has the sorted final recipients of each real message.
type observation map[message][]string

// recipientsOf returns who gets the office's own mail for a name.
func (o observation) recipientsOf(name string) []string {
	return slices.Clone(o[message{client: officeClient, address: name + "@corp.test"}])
}

func (o observation) reaches(name, recipient string) bool {
	return slices.Contains(o.recipientsOf(name), recipient)
}

// isOpen reports whether a stranger's mail for a name reaches anybody, other than through the catch-all.
func (o observation) isOpen(name string) bool {
	return len(without(o[message{client: strangerClient, address: name + "@corp.test"}], frontDesk)) > 0
}

func (o observation) reachesAnywhere(recipient string) bool {
	for _, recipients := range o {
		if slices.Contains(recipients, recipient) {
			return true
		}
	}
	return false
}

// A difference is a recipient who gains or loses a message by a change.
type difference struct {
	message
	recipient string
	isGain    bool
}

// An officeTrial submits forms on one site.
type officeTrial struct {
	*experiment
	*office
	console console

	before observation // precedes the last form
	after  observation
}

// TestForms_IntendedOrAsked submits random forms on random sites, which have alias domains, catch-alls, protected and nested lists,
// and temporary values. A stranger and one of the site's own senders write to every address before and after each form. It ensures that
//
//   - each change in who gets a message was intended, or that a question has named its address;
//   - a change that does not do what it is for has had a question.
//
// PEOPLE_SEED chooses other sites.
func TestForms_IntendedOrAsked(t *testing.T) {
	testkit.Long(t)
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("PEOPLE_SEED"), "1"), 10, 64)
	kit.Must(t, err)
	e := &experiment{lab: newLab(t, "--api", consoleAddress), seen: map[string]int{}}
	token, err := e.lab.client.CreateToken(t.Context(), api.Token{Name: "desk", Write: true})
	kit.Must(t, err)
	for i := range testkit.Size[uint64](2, 20) {
		trial := &officeTrial{experiment: e, office: newOffice(rand.New(rand.NewPCG(seed, i)))}
		trial.console = console{lab: e.lab, token: token}
		trial.setUp()
		forms := trial.forms()
		for _, position := range trial.random.Perm(len(forms)) {
			trial.judge(forms[position]())
			if t.Failed() {
				t.Fatalf("site %d of seed %d began as %v with the temporary values %v", i, seed, trial.texts, trial.temporary)
			}
		}
	}
	t.Logf("%v", e.seen)
}

func (o *officeTrial) setUp() {
	o.lab.reset()
	for _, table := range []string{"virtual", "recipients", "transport", "inhouse"} {
		o.lab.Agent.Command("", "table", "drop", table, "--force") // An import would keep the temporary values of the previous site.
		o.lab.raftTable(table, dict.TypeHash, "# A table may be empty.\n"+o.texts[table])
	}
	for name, value := range o.temporary {
		o.lab.Agent.Must("", "put", "virtual", name+"@corp.test", value, "--expires", "7d")
	}
	o.lab.configure(officeMainCF, "25 inet n - n - - smtpd\n")
	o.lab.startPostfix()
	o.after = observation{}
	o.sendMissing(o.after)
}

// sendMissing completes an observation by the messages that it lacks.
func (o *officeTrial) sendMissing(observed observation) {
	o.round++
	var sent []message
	for _, address := range slices.Compact(slices.Sorted(slices.Values(o.addresses))) {
		for _, client := range []string{strangerClient, officeClient} {
			m := message{client: client, address: address}
			if _, isObserved := observed[m]; !isObserved {
				o.sendOne(route.Mail{Client: client}, address, fmt.Sprint(len(sent), "@office.test"))
				sent = append(sent, m)
			}
		}
	}
	o.awaitQueue()

	// Postfix also hands over a copy for ghost@old.test, but no mailbox takes it.
	mailboxes := strings.Fields(o.lab.Agent.Must("", "list", "recipients"))
	fates := o.fatesOfRound()
	for i, m := range sent {
		var recipients []string
		for _, described := range cmp.Or(fates[o.messageID(fmt.Sprint(i, "@office.test"))], &fate{}).copies {
			fields := strings.Fields(described)
			exists := !strings.HasSuffix(fields[0], "@corp.test") || slices.Contains(mailboxes, fields[0])
			if exists && fields[1] == string(route.StatusDelivered) {
				recipients = append(recipients, fields[0])
			}
		}
		observed[m] = slices.Compact(slices.Sorted(slices.Values(recipients)))
	}
}

// judge submits a form, confirms all its questions, and compares the mail with the intention.
func (o *officeTrial) judge(form intention) {
	t := o.lab.t
	o.sendMissing(o.after)
	done, isSaved := o.console.trySubmit(form.path, form.fields)
	if done.hasTimedOut && form.lastPart != "" {
		// A busy machine cannot trace a large change in time. The question then advises making the change in parts.
		o.seen["forms in parts"]++
		done, isSaved = o.console.trySubmit(form.path, form.lastPart)
	}
	if done.hasTimedOut {
		t.Fatalf("%s has not traced a small change within %v", form.path, traceTime)
	}
	if !isSaved {
		o.seen["refused forms"]++ // For example, the person is not on that list.
		return
	}
	if form.path == "/departure" {
		o.lab.Kill() // smtpd(8) caches transports.
		kit.Must(t, os.Truncate(o.lab.Path("log"), 0))
		o.lab.startPostfix()
	}
	o.before = o.after
	o.after = observation{}
	o.sendMissing(o.after)

	questions := withoutMarkup(strings.Join(questionText.FindAllString(done.preview, -1), "\n"))
	differences := o.differences()
	for _, d := range differences {
		// A question about a person's mail also holds for their nickname.
		person := cmp.Or(o.nicknames[d.name()], d.name())
		switch {
		case form.covers(d):
			o.seen["intended differences"]++
		case isAskedAbout(questions, d.name()), isAskedAbout(questions, person):
			o.seen["questioned differences"]++
		default:
			t.Errorf("%s %s: %+v is neither intended nor in the questions %q", form.path, form.fields, d, questions)
		}
	}
	isFulfilled := form.isFulfilled == nil || form.isFulfilled()
	if !isFulfilled && len(done.questions) == 0 {
		t.Errorf("%s %s has not done what it is for, and had no question", form.path, form.fields)
	}
	o.seen["forms"]++
	isSurprising := !isFulfilled || slices.ContainsFunc(differences, func(d difference) bool { return !form.covers(d) })
	if len(done.questions) > 0 {
		o.seen["forms with questions"]++
	}
	if len(done.questions) > 0 && !isSurprising {
		// That is no fault, because a question can be about an expiry, or about an address that is not observed.
		t.Logf("%s %s has only intended differences, but the questions %q", form.path, form.fields, done.questions)
	}
	if form.remember != nil {
		form.remember()
	}
}

func (o *officeTrial) differences() []difference {
	var all []difference
	for m, recipients := range o.after {
		for _, gainer := range missingFrom(o.before[m], recipients) {
			if gainer == frontDesk && m.name() == temporaryName {
				continue // That mail would have gone to the catch-all anyway, a few days later.
			}
			all = append(all, difference{message: m, recipient: gainer, isGain: true})
		}
		for _, loser := range missingFrom(recipients, o.before[m]) {
			if loser == frontDesk && m.name() != nameOf(frontDesk) {
				continue // The catch-all is meant to yield to any new address.
			}
			all = append(all, difference{message: m, recipient: loser})
		}
	}
	return all
}

// isAskedAbout reports whether a question is about the mail for a name, as opposed to naming it as a recipient. A question does not repeat
// itself for each alias domain, and counts the addresses that exceed its list.
func isAskedAbout(questions, name string) bool {
	address := regexp.QuoteMeta(name) + `@[\w.]*\w`
	return regexp.MustCompile(`(?i)(mail for|write to) ` + address + `|<li>` + address + `(<|:)|And \d+ more`).MatchString(questions)
}
