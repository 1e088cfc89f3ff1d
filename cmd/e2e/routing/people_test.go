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

	"postraft/dict"
	"postraft/dict/testkit"
	"postraft/ops/api"
)

// deliveries has the sorted final recipients of a real message for each address.
type deliveries map[string][]string

// A staffTrial lets people arrive, change their names and depart on one site.
type staffTrial struct {
	*experiment
	*staffSite
	mail deliveries // as last observed
}

// TestPeople_LikePostfix ensures for arrivals, changes of name and departures on untidy sites that
//
//   - Postfix delivers exactly what the preview has said, now and after the expiry;
//   - nobody else loses mail, and a successor inherits no list;
//   - a person who has left gets nothing.
//
// PEOPLE_SEED chooses other sites.
func TestPeople_LikePostfix(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("PEOPLE_SEED"), "1"), 10, 64)
	must(t, err)
	e := &experiment{lab: newLab(t), seen: map[string]int{}}
	for i := range testkit.Size[uint64](2, 20) {
		trial := &staffTrial{experiment: e, staffSite: newStaffSite(rand.New(rand.NewPCG(seed, i)))}
		trial.setUp()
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
	for _, table := range []string{"virtual", "recipients", "bcc", "transport"} {
		s.lab.raftTable(table, dict.TypeHash, "# A table may be empty.\n"+s.texts[table])
	}
	for _, file := range []string{"aliases", "mailboxes"} {
		s.lab.write(file, s.texts[file])
	}
	s.observe()
}

// observe sends a message to every address. It restarts Postfix first, because smtpd(8) caches transports.
func (s *staffTrial) observe() {
	s.lab.reset()
	s.lab.configure(staffMainCF, "25 inet n - n - - smtpd\n")
	s.lab.startPostfix()
	s.mail = deliveries{}
	for address, got := range s.sendToAll(s.addresses()) {
		s.mail[address] = slices.Sorted(maps.Keys(got.copies))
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
	before, preview := s.carryOut(person, "departure", fmt.Sprintf(`{"address":"%s@corp.test","outcome":%s}`, person.mailbox, outcome))
	for address, got := range s.mail {
		isInherited := person.has(address) && strings.Contains(outcome, "forward")
		isLost := !person.has(address) && len(before[address]) > 0 && len(got) == 0
		if isLost || slices.ContainsFunc(got, person.has) || slices.ContainsFunc(got, isHeir) != isInherited {
			s.lab.t.Errorf("after %s has left with %s, mail for %s goes to %v", person.mailbox, outcome, address, got)
		}
	}
	if !strings.Contains(outcome, "forward") {
		return
	}
	for _, name := range person.names {
		s.lab.postraft("", "delete", "virtual", name+"@corp.test", "--temporary") // An alias in the file has no such entry.
	}
	s.observe()
	s.compare(before, preview, func(effect api.Effect) api.Shift { return *cmp.Or(effect.AfterExpiry, &effect.Now) })
}

func isHeir(address string) bool {
	return strings.HasPrefix(address, "heir")
}

// carryOut previews an event, makes it, and compares the mail with the preview.
func (s *staffTrial) carryOut(person *employee, event, body string) (before deliveries, preview *api.Preview) {
	s.seen[event]++
	dryRun := s.post(event+"?dry_run", body)
	s.post(event+"?digest="+dryRun.Digest, body)
	before = s.mail
	s.observe()
	s.compare(before, dryRun.Preview, func(effect api.Effect) api.Shift { return effect.Now })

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
	return before, dryRun.Preview
}

// compare ensures that the mail has changed as a preview says, and not at all for the addresses that it omits.
func (s *staffTrial) compare(before deliveries, preview *api.Preview, shiftOf func(api.Effect) api.Shift) {
	said := map[string]api.Shift{}
	for _, effect := range preview.Effects {
		said[effect.Address] = shiftOf(effect)
	}
	for address, got := range s.mail {
		was, wasObserved := before[address]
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
		return net.Dial("unix", s.lab.path("run/"+api.AdminSocket))
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}
	response, err := client.Post("http://agent/v1/people/"+event, "application/json", strings.NewReader(body))
	must(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	must(t, err)
	if response.StatusCode != http.StatusOK {
		t.Fatalf("%s %s: %s\non a site that began as %v", event, body, text, s.texts)
	}
	var reply api.PersonReply
	must(t, json.Unmarshal(text, &reply))
	return reply
}
