package routing

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

const postmasterAddress = "postmaster@corp.test"

// deliveries has the sorted final recipients of a real message for each address.
type deliveries map[string][]string

// A staffTrial lets people arrive, change their names and depart on one untidy site. All names are local parts in corp.test.
type staffTrial struct {
	*experiment
	console console
	random  *rand.Rand
	texts   map[string]string // of the raft tables and the files

	staff   []*employee
	lists   []string
	members []*employee // those of the lists, as the site began
	names   []string    // all that have ever existed

	// shortName is an employee with a namesake, such as user0 beside user0-ann. Postfix cannot reject one of them alone, so neither departs.
	shortName *employee

	mail deliveries // as last observed

	// reached is mail without the recipients who do not exist, and whom no page may name. reachedBefore precedes the last change.
	reached       deliveries
	reachedBefore deliveries
}

// TestPeople_LikePostfix ensures for every form of the console, and for arrivals, changes of name and departures, on untidy sites that
//
//   - Postfix delivers exactly what the preview or the confirmation has said, now and after the expiry;
//   - nobody else loses mail, and a successor inherits no list, except one in a file that the preview has named;
//   - a person who has left gets nothing.
//
// PEOPLE_SEED chooses other sites. The test is not parallel, because each preview must run postmap(1) many times within its time limit.
func TestPeople_LikePostfix(t *testing.T) {
	testkit.Long(t)
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("PEOPLE_SEED"), "1"), 10, 64)
	kit.Must(t, err)
	e := &experiment{lab: newLab(t, "--api", consoleAddress), seen: map[string]int{}}
	token, err := e.lab.client.CreateToken(t.Context(), api.Token{Name: "desk", Write: true})
	kit.Must(t, err)
	for i := range testkit.Size[uint64](2, 20) {
		trial := &staffTrial{experiment: e, console: console{lab: e.lab, token: token}, random: rand.New(rand.NewPCG(seed, i))}
		trial.populate()
		trial.setUp()
		for position, step := range trial.formSteps() {
			// Each pair of sites has all forms between them.
			if (uint64(position)+seed+i)%2 == 0 {
				step()
			}
		}
		events := []func(){trial.arrive, trial.changeName, trial.depart, trial.depart}
		for _, position := range trial.random.Perm(len(events)) {
			events[position]()
			if t.Failed() {
				t.Fatalf("site %d began as %v", i, trial.texts)
			}
		}
	}
	t.Logf("%v", e.seen)
}

func (s *staffTrial) setUp() {
	s.lab.reset()
	for _, table := range []string{"virtual", "recipients", "bcc", "transport", "domains", "inhouse", "senders"} {
		s.lab.raftTable(table, dict.TypeHash, "# A table may be empty.\n"+s.texts[table])
	}
	for _, file := range []string{"aliases", "mailboxes"} {
		s.lab.write(file, s.texts[file])
	}
	s.lab.configure(staffMainCF, "25 inet n - n - - smtpd\n")
	s.lab.startPostfix()
	s.observe()
}

// restartPostfix empties the cache of transports in smtpd(8). It leaves main.cf alone, so that the agent need not read it again.
func (s *staffTrial) restartPostfix() {
	s.lab.Kill()
	kit.Must(s.lab.t, os.Truncate(s.lab.Path("log"), 0))
	s.lab.startPostfix()
}

// observe sends a message to every address.
func (s *staffTrial) observe() {
	mailboxes := strings.Fields(s.lab.Agent.Must("", "list", "recipients") + s.texts["mailboxes"])
	isUnlisted := func(recipient string) bool {
		return strings.HasSuffix(recipient, "@corp.test") && !slices.Contains(mailboxes, strings.ReplaceAll(recipient, "+x", ""))
	}
	s.mail = deliveries{}
	s.reached = deliveries{}
	for address, got := range s.sendToAll(s.addresses()) {
		s.mail[address] = slices.Sorted(maps.Keys(got.copies))
		s.reached[address] = slices.DeleteFunc(slices.Clone(s.mail[address]), isUnlisted)
	}
}

func (s *staffTrial) arrive() {
	name, alias, list := s.newName("user"), s.newName("nick"), s.oneOf(s.lists...)
	person := &employee{mailbox: name, names: []string{name, alias}}
	s.staff = append(s.staff, person)
	s.carryOut(person, "arrival", fmt.Sprintf(`{"address":"%s@corp.test","aliases":["%s@corp.test"],"lists":["%s@corp.test"]}`, name, alias, list))
	for _, address := range []string{name, alias, list} {
		if !slices.ContainsFunc(s.mail[address+"@corp.test"], person.has) {
			s.lab.t.Errorf("the new %s does not get the mail for %s", name, address)
		}
	}
}

func (s *staffTrial) changeName() {
	person, name := s.anybody(), s.newName("user")
	if s.random.IntN(3) == 0 {
		person = s.shortName
	}
	old := person.mailbox + "@corp.test"
	person.names = append(person.names, name)
	if !strings.Contains(s.texts["mailboxes"], old) {
		person.mailbox = name
	}
	before, _ := s.carryOut(person, "name-change", fmt.Sprintf(`{"address":%q,"new_address":"%s@corp.test"}`, old, name))
	for address, was := range before {
		if len(s.mail[address]) != len(was) {
			s.lab.t.Errorf("after %s has become %s, mail for %s goes to %v instead of %v", old, name, address, s.mail[address], was)
		}
	}
	if got := s.mail[name+"@corp.test"]; len(got) == 0 || !slices.Equal(got, s.mail[old]) {
		s.lab.t.Errorf("mail for the new name %s goes to %v, but for %s to %v", name, got, old, s.mail[old])
	}
}

func (s *staffTrial) depart() {
	person := s.anybody()
	s.staff = slices.DeleteFunc(s.staff, func(other *employee) bool { return other == person })
	outcome := s.oneOf(`"reject"`, `"moved","successor":"heir@far.test"`, `"forward","successor":"heir@far.test","until":"7d"`)
	before, dryRun := s.carryOut(person, "departure", fmt.Sprintf(`{"address":"%s@corp.test","outcome":%s}`, person.mailbox, outcome))
	for address, got := range s.mail {
		name, _, _ := strings.Cut(address, "@")
		if !person.has(address) && slices.Contains(dryRun.Staying, api.Place{Key: name + "@corp.test"}) {
			s.seen["lists in a file"]++
			continue
		}
		isInherited := person.has(address) && strings.Contains(outcome, "forward")
		isInherited = isInherited || name == "postmaster" && slices.ContainsFunc(before[address], isHeir)
		isLost := !person.has(address) && len(before[address]) > 0 && len(got) == 0
		if isLost || slices.ContainsFunc(got, person.has) || slices.ContainsFunc(got, isHeir) != isInherited {
			s.lab.t.Errorf("after %s has left with %s, mail for %s goes to %v", person.mailbox, outcome, address, got)
		}
	}
	if !strings.Contains(outcome, "forward") {
		return
	}
	for _, name := range person.names {
		s.lab.Agent.Command("", "delete", "virtual", name+"@corp.test", "--temporary") // An alias in the file has no such entry.
	}
	s.observe()
	s.compare(dryRun.Preview, func(effect api.Effect) api.Shift { return *cmp.Or(effect.AfterExpiry, &effect.Now) })
	if got := s.mail[postmasterAddress]; person.has(postmasterAddress) && !slices.ContainsFunc(got, isHeir) {
		s.lab.t.Errorf("after the forward for %s has expired, mail for the postmaster goes to %v", person.mailbox, got)
	}
}

func isHeir(address string) bool {
	return strings.HasPrefix(address, "heir")
}

// carryOut previews an event, makes it, and compares the mail with the preview.
func (s *staffTrial) carryOut(person *employee, event, body string) (before deliveries, dryRun api.PersonReply) {
	s.seen[event]++
	// A preview has a time limit, which a busy machine can reach.
	testkit.Within(s.lab.t, testkit.LongPatience, "the preview is complete", func() error {
		dryRun = s.post(event+"?dry_run", body)
		if dryRun.Preview.MoreEffects {
			return fmt.Errorf("not all addresses were traced for %s %s", event, body)
		}
		return nil
	})
	s.post(event+"?digest="+dryRun.Digest, body)
	if event == "departure" {
		s.restartPostfix() // No other event changes a transport here.
	}
	before = s.mail
	s.reachedBefore = s.reached
	s.observe()
	s.compare(dryRun.Preview, func(effect api.Effect) api.Shift { return effect.Now })

	// Those to whom the person has forwarded mail may lose it with the person.
	forwardedTo := before[person.mailbox+"@corp.test"]
	for address, was := range before {
		for _, loser := range missingFrom(s.mail[address], was) {
			isLoser := func(target string) bool {
				return strings.ReplaceAll(target, "+x", "") == strings.ReplaceAll(loser, "+x", "")
			}
			if !person.has(loser) && !person.has(address) && !slices.ContainsFunc(forwardedTo, isLoser) {
				s.lab.t.Errorf("%s loses the mail for %s", loser, address)
			}
		}
	}
	if s.lab.t.Failed() {
		s.lab.t.Logf("the event was %s %s", event, body)
	}
	return before, dryRun
}

// compare ensures that the mail has changed as a preview says, and not at all for the addresses that it omits.
func (s *staffTrial) compare(preview *api.Preview, shiftOf func(api.Effect) api.Shift) {
	said := map[string]api.Shift{}
	for _, effect := range preview.Effects {
		said[effect.Address] = shiftOf(effect)
	}
	for address, got := range s.reached {
		was, wasObserved := s.reachedBefore[address]
		shift, isMentioned := said[address]
		isRight := slices.Equal(shift.Gains, missingFrom(was, got)) && slices.Equal(shift.Loses, missingFrom(got, was))
		if wasObserved && !isRight || isMentioned && !slices.Equal(shift.Recipients, got) {
			s.lab.t.Errorf("mail for %s went to %v and goes to %v, but the preview said %+v", address, was, got, shift)
		}
	}
}

func missingFrom(list, addresses []string) []string {
	return slices.DeleteFunc(slices.Clone(addresses), func(address string) bool { return slices.Contains(list, address) })
}

// post calls the API as a personnel system does.
func (s *staffTrial) post(event, body string) api.PersonReply {
	t := s.lab.t
	dial := func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", s.lab.Agent.Socket(api.AdminSocket))
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}
	response, err := client.Post("http://agent/v1/people/"+event, "application/json", strings.NewReader(body))
	kit.Must(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	kit.Must(t, err)
	if response.StatusCode != http.StatusOK {
		t.Fatalf("%s %s: %s\non a site that began as %v", event, body, text, s.texts)
	}
	var reply api.PersonReply
	kit.Must(t, json.Unmarshal(text, &reply))
	return reply
}
