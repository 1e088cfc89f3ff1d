package routing

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/textproto"
	"slices"
	"strings"
	"sync"

	"postraft/cmd/internal/kit"
)

// hopPort is that of the next hop for the site's own domains.
const hopPort = 2527

// changingSiteMainCF gives each role to a raft table. Every client is inside mynetworks, so only the tables decide.
const changingSiteMainCF = `
mydestination =
myorigin = relay.test
mynetworks = 10.0.0.0/8 127.0.0.0/8
recipient_delimiter = +
virtual_alias_maps = proxy:raft:aliases
relay_domains = proxy:raft:domains
relay_recipient_maps = proxy:raft:recipients
relay_transport = relay:[127.0.0.1]:2527
virtual_mailbox_domains = boxes.test
virtual_mailbox_maps = proxy:raft:recipients
virtual_transport = lmtp:inet:127.0.0.1:2527
transport_maps = proxy:raft:transport inline:{sender.test=discard:}
relayhost = [127.0.0.1]:2527
smtpd_restriction_classes = insiders
insiders = permit_mynetworks, reject
smtpd_sender_restrictions = check_sender_access proxy:raft:access
proxy_read_maps = $virtual_alias_maps $relay_domains $relay_recipient_maps proxy:raft:transport proxy:raft:access
  $local_recipient_maps
`

// The vocabulary of a changingSite.
var (
	mailboxDomains = []string{"relay.test", "boxes.test", "maybe.test"} // the last one is a relay domain only at times
	userNames      = []string{"ann", "bob", "carol", "dave"}
	aliasNames     = []string{"sales", "team", "info", "all"}
	senderNames    = []string{"s1", "s2"}

	goodActions    = []string{"OK", "REJECT", "reject No thanks", "DUNNO", "554 5.7.1 Blocked", "insiders", "permit_mynetworks, reject"}
	badActions     = []string{"REJCT", "Insiders", "allow", "250 ok", "blocked by admin"}
	goodTransports = []string{"smtp:[127.0.0.1]:2527", "relay:[127.0.0.1]:2527", ":"}
	badTransports  = []string{"smpt:[127.0.0.1]:2527", "[127.0.0.1]"}
)

// An edit writes an entry, or deletes it if the value is empty.
type edit struct {
	table, key, value string
}

// A changingSite is a random set of tables, together with random changes and the next hop that knows its recipients.
type changingSite struct {
	random *rand.Rand

	mu     sync.Mutex // guards tables against the next hop
	tables map[string]map[string]string
}

// reset replaces the tables with random ones, which may have faults.
func (s *changingSite) reset(random *rand.Rand) {
	s.mu.Lock()
	s.random = random
	s.tables = map[string]map[string]string{
		"aliases":    {"alias.test": "anything", "old.test": "anything", "@old.test": "@relay.test"},
		"domains":    {"relay.test": "OK"},
		"recipients": {},
		"transport":  {},
		"access":     {},
	}
	for _, domain := range mailboxDomains {
		s.tables["recipients"]["keep@"+domain] = "OK"
		for _, user := range userNames {
			if random.IntN(10) > 0 {
				s.tables["recipients"][user+"@"+domain] = "OK"
			}
		}
	}
	s.mu.Unlock()

	for range 5 {
		s.apply([]edit{{table: "aliases", key: s.aliasKey(), value: s.members()}})
	}
}

// settings returns the random part of main.cf and master.cf.
func (s *changingSite) settings() (mainCF, masterCF string) {
	masterCF = "25 inet n - n - - smtpd\n"
	if s.random.IntN(2) == 0 {
		mainCF += "virtual_alias_expansion_limit = 4\nvirtual_alias_recursion_limit = 4\n"
	}
	if s.random.IntN(3) == 0 {
		masterCF = "25 inet n - n - - smtpd -o content_filter=smtp:[127.0.0.1]:10024 -o receive_override_options=no_address_mappings\n" +
			"127.0.0.1:10025 inet n - n - - smtpd -o smtpd_sender_restrictions=\n"
	}
	return mainCF, masterCF
}

func (s *changingSite) pick(choices ...string) string {
	return choices[s.random.IntN(len(choices))]
}

// existingKey returns a key of a table for which accept is true, or "" if there is none.
func (s *changingSite) existingKey(table string, accept func(key string) bool) string {
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(s.tables[table])), func(key string) bool { return !accept(key) })
	if len(keys) == 0 {
		return ""
	}
	return s.pick(keys...)
}

func isAliasAddress(key string) bool {
	return strings.Index(key, "@") > 0
}

func (s *changingSite) user() string {
	return s.pick(userNames...) + "@" + s.pick(mailboxDomains...)
}

func (s *changingSite) aliasKey() string {
	switch s.random.IntN(12) {
	case 0:
		return s.user()
	case 1:
		return "@alias.test"
	default:
		return s.pick(aliasNames...) + "@" + s.pick("relay.test", "alias.test", "boxes.test")
	}
}

// members returns the value of an alias.
func (s *changingSite) members() string {
	var members []string
	for range 1 + s.random.IntN(3) {
		members = append(members, s.member())
	}
	return strings.Join(members, s.pick(", ", ",", " "))
}

func (s *changingSite) member() string {
	alias := s.existingKey("aliases", isAliasAddress)
	switch choice := s.random.IntN(20); {
	case choice < 6 && alias != "":
		return alias
	case choice == 6:
		return s.pick("bbo", "anne", "nobody") + "@" + s.pick("relay.test", "boxes.test", "alias.test", "maybe.test")
	case choice == 7:
		return strings.Replace(s.user(), "@", "+tag@", 1)
	case choice == 8:
		return strings.ToUpper(s.user())
	case choice == 9:
		return s.pick(userNames...) + s.pick("", "@old.test")
	case choice < 12:
		return "friend@far.test"
	default:
		return s.user()
	}
}

// change returns the edits of one random change, which all concern one table.
func (s *changingSite) change() []edit {
	goodOrBad := func(good, bad []string) string {
		return s.pick(s.pick(good...), s.pick(good...), s.pick(bad...), "")
	}
	switch choice := s.random.IntN(20); {
	case choice < 7:
		return []edit{{table: "aliases", key: s.aliasKey(), value: s.members()}}
	case choice < 10:
		return []edit{{table: "aliases", key: s.existingKey("aliases", isAliasAddress)}}
	case choice < 12:
		return []edit{
			{table: "aliases", key: s.existingKey("aliases", isAliasAddress)},
			{table: "aliases", key: s.aliasKey(), value: s.members()},
			{table: "aliases", key: s.aliasKey(), value: s.members()},
		}
	case choice < 15:
		return []edit{{table: "recipients", key: s.user(), value: s.pick("OK", "", "")}}
	case choice < 16:
		return []edit{{table: "domains", key: "maybe.test", value: s.pick("OK", "OK", "")}}
	case choice < 18:
		return []edit{{table: "transport", key: s.pick(mailboxDomains...), value: goodOrBad(goodTransports, badTransports)}}
	default:
		return []edit{{table: "access", key: s.pick(senderNames...) + "@sender.test", value: goodOrBad(goodActions, badActions)}}
	}
}

// apply makes the edits, and returns those that have changed something together with the edits that revert them.
func (s *changingSite) apply(edits []edit) (effective, revert []edit) {
	s.mu.Lock()
	defer s.mu.Unlock()
	table := s.tables[edits[0].table]
	before := maps.Clone(table)
	for _, e := range edits {
		table[e.key] = e.value
		if e.value == "" {
			delete(table, e.key)
		}
	}
	for _, e := range edits {
		if before[e.key] != table[e.key] {
			effective = append(effective, edit{table: e.table, key: e.key, value: table[e.key]})
			revert = append(revert, edit{table: e.table, key: e.key, value: before[e.key]})
		}
	}
	return effective, revert
}

// text returns the source text of a table.
func (s *changingSite) text(table string) string {
	text := "# " + table + "\n"
	for _, key := range slices.Sorted(maps.Keys(s.tables[table])) {
		text += fmt.Sprintln(key, s.tables[table][key])
	}
	return text
}

// serveHop is the next hop. In the site's own domains, it knows only the listed recipients.
func (s *changingSite) serveHop(c *textproto.Conn) {
	kit.ServeMail(c, func(command string, _ []string, _ []byte) string {
		if !strings.HasPrefix(command, "RCPT") {
			return "250 ok"
		}
		address := strings.ToLower(command[strings.Index(command, "<")+1 : strings.LastIndex(command, ">")])
		localPart, domain, _ := strings.Cut(address, "@")
		user, _, _ := strings.Cut(localPart, "+")

		s.mu.Lock()
		defer s.mu.Unlock()
		isOwn := domain == "boxes.test" || s.tables["domains"][domain] != ""
		if isOwn && s.tables["recipients"][user+"@"+domain] == "" {
			return "550 5.1.1 no such user"
		}
		return "250 ok"
	})
}
