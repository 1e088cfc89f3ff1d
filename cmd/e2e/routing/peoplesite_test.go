package routing

import (
	"fmt"
	"slices"
	"strings"
)

// staffMainCF has raft tables beside local files. old.test is an alias domain for corp.test.
const staffMainCF = `
myorigin = corp.test
mydestination =
recipient_delimiter = +-
relay_domains = corp.test
relayhost = [127.0.0.1]:2526
virtual_alias_domains = old.test, proxy:raft:domains
virtual_alias_maps = proxy:raft:virtual, texthash:{dir}/etc/aliases
relay_recipient_maps = proxy:raft:recipients, texthash:{dir}/etc/mailboxes
recipient_bcc_maps = proxy:raft:bcc
transport_maps = proxy:raft:transport
smtpd_sender_restrictions = check_sender_access proxy:raft:senders
smtpd_recipient_restrictions = check_recipient_access proxy:raft:inhouse
`

// Each site has these addresses for the smaller forms. None of them leads to an employee.
const (
	protectedList = "board@corp.test" // strangers may not write to it
	aliasIntoSide = "into@corp.test"  // leads into the domain side.test
	spareAddress  = "spare@corp.test" // has no entry
)

type employee struct {
	mailbox string
	names   []string // the mailbox and its aliases
}

// populate makes up the people and the tables of the site.
func (s *staffTrial) populate() {
	s.texts = map[string]string{"virtual": "@old.test @corp.test\n"}
	for range 6 {
		s.addEmployee()
	}
	for range 3 {
		var members []string
		for _, position := range s.random.Perm(len(s.staff))[:3] {
			members = append(members, s.spelling(s.oneOf(s.staff[position].names...)))
			s.members = append(s.members, s.staff[position])
		}
		members = append(members, s.oneOf(append([]string{"friend@far.test"}, s.lists...)...))
		list := s.newName("list")
		s.addEntry("virtual", list, strings.Join(members, ", "))
		s.lists = append(s.lists, list)
	}

	s.texts["virtual"] += protectedList + " chair@far.test\n" + aliasIntoSide + " desk@side.test\ndesk@side.test friend@far.test\n"
	s.texts["inhouse"] = protectedList + " REJECT\n"
	s.texts["domains"] = "side.test OK\n"

	// No other entry names the remaining addresses.
	s.addEntry("aliases", s.newName("filed"), s.spelling(s.anybody().mailbox)+", "+s.anybody().mailbox+", friend@far.test")

	postmaster := s.anybody()
	postmaster.names = append(postmaster.names, "postmaster")
	s.addEntry("virtual", "postmaster", postmaster.mailbox)

	// An alias or a blind copy of the short name would apply to the namesake from the start.
	name := s.newName("user")
	s.shortName = &employee{mailbox: name, names: []string{name}}
	s.addEntry("recipients", name, "OK")
	s.addEntry(s.oneOf("recipients", "mailboxes"), s.namesake(), "OK")
	s.names = append(s.names, "postmaster", s.namesake())
}

func (s *staffTrial) namesake() string {
	return s.shortName.names[0] + "-ann"
}

func (s *staffTrial) addEmployee() {
	name := s.newName("user")
	person := &employee{mailbox: name, names: []string{name}}
	s.addEntry(s.oneOf("recipients", "recipients", "mailboxes"), name, "OK")
	for range s.random.IntN(3) {
		alias := s.newName("nick")
		s.addEntry(s.oneOf("virtual", "virtual", "aliases"), alias, s.spelling(s.oneOf(person.names...)))
		person.names = append(person.names, alias)
	}
	switch habit := s.random.IntN(5); {
	case habit == 0:
		s.addEntry("virtual", name, name+", "+name+"@private.test")
	case habit == 1:
		s.addEntry("bcc", name, name+"@private.test")
	case habit == 2 && len(s.staff) > 0:
		s.addEntry("virtual", name, s.spelling(s.oneOf(s.anybody().names...)))
	case habit == 3 && len(s.staff) > 0:
		s.addEntry("bcc", name, s.anybody().mailbox+"@corp.test")
	}
	s.staff = append(s.staff, person)
}

func (s *staffTrial) addEntry(table, name, value string) {
	key := name + "@corp.test"
	if table == "aliases" {
		key = s.oneOf(key, name)
	}
	s.texts[table] += key + " " + value + "\n"
}

func (s *staffTrial) newName(kind string) string {
	name := fmt.Sprint(kind, len(s.names))
	s.names = append(s.names, name)
	return name
}

// spelling returns one of the ways in which a list can name somebody.
func (s *staffTrial) spelling(name string) string {
	return s.oneOf(name, name+"@corp.test", name+"@old.test", name+"+x@corp.test", strings.ToUpper(name)+"@Corp.Test")
}

func (s *staffTrial) oneOf(choices ...string) string {
	return choices[s.random.IntN(len(choices))]
}

func (s *staffTrial) anybody() *employee {
	return s.staff[s.random.IntN(len(s.staff))]
}

// addresses returns all that have ever existed, and every third also in the alias domain.
func (s *staffTrial) addresses() []string {
	addresses := []string{protectedList, aliasIntoSide, spareAddress, "desk@side.test", "abuse@new.test"}
	for i, name := range s.names {
		addresses = append(addresses, name+"@corp.test")
		if i%3 == 0 {
			addresses = append(addresses, name+"@old.test")
		}
	}
	return addresses
}

// has reports whether an address is the employee's, in any domain and with any extension.
func (e *employee) has(address string) bool {
	return slices.Contains(e.names, address[:strings.IndexAny(address, "+@")])
}
