package routing

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// officeMainCF has two alias domains of corp.test, and the domain spare.test, which can become a third. Rules keep strangers from some
// lists, but not the clients in mynetworks.
const officeMainCF = `
myorigin = corp.test
mydestination =
mynetworks = 10.0.0.0/8
recipient_delimiter = +
relay_domains = corp.test
relayhost = [127.0.0.1]:2526
virtual_alias_domains = old.test, older.test, spare.test
virtual_alias_maps = proxy:raft:virtual
relay_recipient_maps = proxy:raft:recipients
transport_maps = proxy:raft:transport
smtpd_recipient_restrictions = permit_mynetworks, check_recipient_access proxy:raft:inhouse
`

// frontDesk is a mailbox that no form is about. It gets the mail of the catch-all and of imported aliases.
const frontDesk = "front@corp.test"

// temporaryName exists only through a temporary alias.
const temporaryName = "hal.lind"

// An office is a random site, with the test's own knowledge of who is who. All names are local parts in corp.test.
type office struct {
	random    *rand.Rand
	texts     map[string]string // the permanent entries of the raft tables
	temporary map[string]string // the temporary aliases, by name

	people    []string          // the names of the mailboxes
	nicknames map[string]string // the mailbox of each nickname
	lists     []string
	protected []string // those of the lists

	addresses []string // all that are observed
}

func newOffice(random *rand.Rand) *office {
	o := &office{random: random, texts: map[string]string{}, temporary: map[string]string{}, nicknames: map[string]string{}}
	o.texts["virtual"] = "@old.test @corp.test\n@older.test " + o.oneOf("@corp.test", "@old.test") + "\n"
	o.add("recipients", nameOf(frontDesk), "OK")
	hasCatchAll := random.IntN(2) == 0
	if hasCatchAll {
		o.texts["virtual"] += "@corp.test " + frontDesk + "\n"
	}
	for _, firstName := range []string{"ann", "bob", "cem", "dan", "eve", "fay"} {
		person := firstName + o.oneOf(".berg", ".lind")
		o.people = append(o.people, person)
		o.add("recipients", person, "OK")
		if hasCatchAll {
			o.texts["virtual"] += person + "@corp.test " + person + "@corp.test\n"
		}
		if random.IntN(2) == 0 {
			o.nicknames[firstName] = person
			o.add("virtual", firstName, person+"@corp.test")
		}
	}
	for i := range 4 {
		o.addList(fmt.Sprint("list", i))
	}

	// Somebody has inherited two addresses, and somebody is on holiday.
	heir := o.oneOf(o.people...)
	o.add("virtual", "gil.berg", heir+"@corp.test")
	o.temporary[temporaryName] = heir + "@corp.test"
	o.observe(temporaryName)
	traveller := o.oneOf(o.people...)
	o.temporary[traveller] = o.oneOf("", traveller+"@corp.test, ") + o.otherThan(traveller) + "@corp.test"
	return o
}

// addList adds a list that may include an earlier one, may be protected, and may have a guest for a while.
func (o *office) addList(name string) {
	var members []string
	for _, position := range o.random.Perm(len(o.people))[:2] {
		members = append(members, o.nameOf(o.people[position])+o.oneOf("", "@corp.test", "@old.test"))
	}
	if len(o.lists) > 0 && o.random.IntN(3) > 0 {
		members = append(members, o.oneOf(o.lists...)+"@corp.test")
	}
	value := strings.Join(members, ", ")
	o.add("virtual", name, value)
	o.lists = append(o.lists, name)
	if o.random.IntN(4) == 0 {
		o.temporary[name] = value + ", guest@far.test"
	}
	if len(o.protected) > 0 && o.random.IntN(2) == 0 {
		o.add("virtual", doorTo(name), name+"@corp.test")
		return
	}
	o.protected = append(o.protected, name)
	if o.random.IntN(3) == 0 {
		o.texts["inhouse"] += name + "@ REJECT\n"
		return
	}
	for _, domain := range []string{"corp.test", "old.test", "older.test"} {
		o.texts["inhouse"] += name + "@" + domain + " REJECT\n"
	}
}

// doorTo returns the name of the alias that leads to a list which is open at first.
func doorTo(list string) string {
	return "gate" + strings.TrimPrefix(list, "list")
}

func (o *office) add(table, name, value string) {
	o.texts[table] += name + "@corp.test " + value + "\n"
	o.observe(name)
}

// observe adds a name to the observed addresses, in its own domain and in one of the others.
func (o *office) observe(name string) {
	o.addresses = append(o.addresses, name+"@corp.test", name+o.oneOf("@old.test", "@older.test", "@spare.test"))
}

// observeEverywhere adds a name to the observed addresses in all domains.
func (o *office) observeEverywhere(name string) {
	for _, domain := range []string{"corp.test", "old.test", "older.test", "spare.test"} {
		o.addresses = append(o.addresses, name+"@"+domain)
	}
}

// nameOf returns a person's mailbox or their nickname.
func (o *office) nameOf(person string) string {
	firstName, _, _ := strings.Cut(person, ".")
	if o.nicknames[firstName] == person {
		return o.oneOf(person, firstName)
	}
	return person
}

// isNameOf reports whether a name is a person's mailbox or their nickname.
func (o *office) isNameOf(person, name string) bool {
	return name == person || o.nicknames[name] == person
}

func (o *office) otherThan(person string) string {
	return o.oneOf(without(o.people, person)...)
}

func (o *office) oneOf(choices ...string) string {
	return choices[o.random.IntN(len(choices))]
}

func without(names []string, name string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(other string) bool { return other == name })
}
