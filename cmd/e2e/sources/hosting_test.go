package sources

// This file generates the data of a mail hosting site, and random changes to it. The same data can be stored on an SQL or an LDAP server.

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict"
	"postraft/dict/base/testkit"
)

// A hosting is the content of a site's database. The zero value is an empty database.
type hosting struct {
	domains  []hostedDomain
	twins    []twinDomain
	users    []hostedUser
	forwards []hostedForward
	blocked  []string // addresses
	isOpen   bool     // a setting that some queries depend on
}

type hostedDomain struct {
	id       int
	name     string
	isActive bool
}

// A twinDomain is an alias domain: it has the users of another domain.
type twinDomain struct {
	name   string
	baseID int
}

type hostedUser struct {
	id        int
	login     string
	domainID  int
	target    string
	isActive  bool
	nicknames []string // further addresses, which are stored in one cell
	deputyID  int
}

type hostedForward struct {
	address string
	target  string
}

// anyLogin is the login of a user who gets the mail for unknown users, in those queries that support it.
const anyLogin = "*"

// asciiLogins returns names that are hard to tell from domains, from each other, or from SQL syntax.
func asciiLogins() []string {
	return []string{"ann", "bob", "ann.lee", "lee.ann", "bob.ross", "cy-li", "o'hara", "Dora", "Eve.Berlin", "a_n", "4711", "example"}
}

// internationalLogins returns names that a collation may equate with others. The last cannot be converted to LATIN1.
func internationalLogins() []string {
	return []string{"josé", "jörg", "иван"}
}

func aliasLogins() []string {
	return []string{"info", "jobs", "sales.eu", "sales-eu", "no-reply", "ann+tag"}
}

func hostedDomainNames() []string {
	return []string{"example.com", "example.berlin", "example.photography", "mail.example.co.uk", "ann.lee", "my-shop.example", "lee.example"}
}

// testSeed returns the seed of a random test, which differs from run to run only at full size. SOURCES_SEED repeats an earlier run.
func testSeed(t *testing.T) uint64 {
	t.Helper()
	seed := testkit.Size(1, rand.Uint64N(1_000_000))
	if text := os.Getenv("SOURCES_SEED"); text != "" {
		var err error
		seed, err = strconv.ParseUint(text, 10, 64)
		kit.Must(t, err)
	}
	t.Logf("SOURCES_SEED=%d", seed)
	return seed
}

func pickOne[T any](random *rand.Rand, choices []T) T {
	return choices[random.IntN(len(choices))]
}

func shuffledCopy[T any](random *rand.Rand, items []T) []T {
	items = slices.Clone(items)
	random.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
	return items
}

// A hostingEditor makes random changes to a site, as its customers would.
type hostingEditor struct {
	hosting
	random *rand.Rand
	serial int // the last number that an ID or a new name has got

	formerDomains []string // all names that a domain has had before a call of change
}

// newHostingEditor returns a site with four domains, in which each login occurs.
func newHostingEditor(random *rand.Rand) *hostingEditor {
	e := &hostingEditor{random: random}
	e.isOpen = true
	for _, name := range shuffledCopy(random, hostedDomainNames())[:4] {
		e.domains = append(e.domains, hostedDomain{id: e.nextSerial(), name: name, isActive: true})
	}
	for _, login := range slices.Concat(asciiLogins(), asciiLogins(), internationalLogins(), []string{anyLogin}) {
		e.addUserTo(pickOne(random, e.domains), login)
	}
	for range 3 {
		e.addTwin()
		e.addForward()
		e.addNickname()
		e.addNickname()
		e.blockUser()
	}
	return e
}

// newFixedHosting returns the same site each time.
func newFixedHosting() *hostingEditor {
	return newHostingEditor(fixedRandom())
}

func fixedRandom() *rand.Rand {
	return rand.New(rand.NewPCG(1, 2))
}

func (e *hostingEditor) nextSerial() int {
	e.serial++
	return e.serial
}

// change makes some changes of different kinds.
func (e *hostingEditor) change(count int) {
	e.formerDomains = slices.Compact(slices.Sorted(slices.Values(append(e.formerDomains, e.domainNames()...))))
	kinds := []func(){
		e.addUser, e.removeUser, e.toggleUser, e.renameUser, e.moveUser, e.retargetUser, e.changeDeputy, e.blockUser, e.unblockUser,
		e.addNickname, e.removeNicknames, e.addDomain, e.toggleDomain, e.renameDomain, e.addTwin, e.retargetTwin,
		e.addForward, e.addCatchAll, e.removeForward, e.toggleSetting,
	}
	for _, change := range shuffledCopy(e.random, kinds)[:count] {
		change()
	}
}

func (e *hostingEditor) someUser() *hostedUser {
	return &e.users[e.random.IntN(len(e.users))]
}

func (e *hostingEditor) someDomain() *hostedDomain {
	return &e.domains[e.random.IntN(len(e.domains))]
}

// someASCIIUser returns a user whose address Postfix can read from PostgreSQL, which versions before 3.8 do as LATIN1.
func (e *hostingEditor) someASCIIUser() *hostedUser {
	for {
		if user := e.someUser(); dict.IsASCII([]byte(user.login)) && user.login != anyLogin {
			return user
		}
	}
}

func (e *hostingEditor) newTarget() string {
	return fmt.Sprintf("Box%d@store.test", e.nextSerial())
}

// addUserTo returns the address of the new user.
func (e *hostingEditor) addUserTo(domain hostedDomain, login string) string {
	user := hostedUser{id: e.nextSerial(), login: login, domainID: domain.id, target: e.newTarget(), isActive: true}
	if len(e.users) > 0 {
		user.deputyID = e.someUser().id
	}
	e.users = append(e.users, user)
	return e.addressOf(user)
}

func (e *hostingEditor) addUser() {
	e.addUserTo(*e.someDomain(), pickOne(e.random, asciiLogins()))
}

func (e *hostingEditor) removeUser() {
	id := e.someUser().id
	e.users = slices.DeleteFunc(e.users, func(user hostedUser) bool { return user.id == id })
}

func (e *hostingEditor) toggleUser() {
	user := e.someUser()
	user.isActive = !user.isActive
}

func (e *hostingEditor) renameUser() {
	e.someUser().login = pickOne(e.random, asciiLogins())
}

func (e *hostingEditor) moveUser() {
	e.someUser().domainID = e.someDomain().id
}

func (e *hostingEditor) retargetUser() {
	e.someUser().target = e.newTarget()
}

// changeDeputy chooses an older user, because Postfix fails at a cycle of references in a directory.
func (e *hostingEditor) changeDeputy() {
	user, deputy := e.someUser(), e.someUser()
	if deputy.id < user.id {
		user.deputyID = deputy.id
	}
}

func (e *hostingEditor) blockUser() {
	e.blocked = append(e.blocked, e.addressOf(*e.someUser()))
}

func (e *hostingEditor) unblockUser() {
	e.blocked = withoutFirst(e.blocked)
}

func (e *hostingEditor) addNickname() {
	user := e.someASCIIUser()
	for range 1 + e.random.IntN(3) {
		user.nicknames = append(user.nicknames, pickOne(e.random, aliasLogins())+"@"+e.someDomain().name)
	}
}

func (e *hostingEditor) removeNicknames() {
	for range len(e.users) / 4 {
		e.someUser().nicknames = nil
	}
}

func (e *hostingEditor) newDomainName() string {
	return fmt.Sprintf("new%d.%s", e.nextSerial(), pickOne(e.random, hostedDomainNames()))
}

func (e *hostingEditor) addDomain() {
	domain := hostedDomain{id: e.nextSerial(), name: e.newDomainName(), isActive: true}
	e.domains = append(e.domains, domain)
	e.addUserTo(domain, pickOne(e.random, asciiLogins()))
}

func (e *hostingEditor) toggleDomain() {
	domain := e.someDomain()
	domain.isActive = !domain.isActive
}

func (e *hostingEditor) renameDomain() {
	e.someDomain().name = e.newDomainName()
}

func (e *hostingEditor) addTwin() {
	e.twins = append(e.twins, twinDomain{name: e.newDomainName(), baseID: e.someDomain().id})
}

func (e *hostingEditor) retargetTwin() {
	e.twins[e.random.IntN(len(e.twins))].baseID = e.someDomain().id
}

func (e *hostingEditor) addForward() {
	address := pickOne(e.random, aliasLogins()) + "@" + e.someDomain().name
	e.forwards = append(e.forwards, hostedForward{address: address, target: e.newTarget()})
}

// addAlias adds a forward with a new name, and returns its address.
func (e *hostingEditor) addAlias() string {
	address := fmt.Sprintf("alias%d@%s", e.nextSerial(), e.someDomain().name)
	e.forwards = append(e.forwards, hostedForward{address: address, target: e.newTarget()})
	return address
}

func (e *hostingEditor) addCatchAll() {
	e.forwards = append(e.forwards, hostedForward{address: "@" + e.someDomain().name, target: e.newTarget()})
}

func (e *hostingEditor) removeForward() {
	e.forwards = withoutFirst(e.forwards)
}

func (e *hostingEditor) toggleSetting() {
	e.isOpen = !e.isOpen
}

// withoutFirst removes the oldest row of a table, but never the only one. A sync refuses to empty a table.
func withoutFirst[T any](rows []T) []T {
	if len(rows) < 2 {
		return rows
	}
	return rows[1:]
}

func (h hosting) domainOf(id int) hostedDomain {
	return h.domains[slices.IndexFunc(h.domains, func(domain hostedDomain) bool { return domain.id == id })]
}

func (h hosting) addressOf(user hostedUser) string {
	return user.login + "@" + h.domainOf(user.domainID).name
}

// twinAddressesOf returns the addresses that a user has in alias domains.
func (h hosting) twinAddressesOf(user hostedUser) []string {
	var addresses []string
	for _, twin := range h.twins {
		if twin.baseID == user.domainID {
			addresses = append(addresses, user.login+"@"+twin.name)
		}
	}
	return addresses
}

// domainNames returns the names of all domains, including alias domains.
func (h hosting) domainNames() []string {
	var names []string
	for _, domain := range h.domains {
		names = append(names, domain.name)
	}
	for _, twin := range h.twins {
		names = append(names, twin.name)
	}
	return names
}

// knownAddresses returns the addresses for which the site's customers expect mail.
func (h hosting) knownAddresses() []string {
	var addresses []string
	for _, user := range h.users {
		if user.isActive && user.login != anyLogin && h.domainOf(user.domainID).isActive {
			addresses = append(addresses, h.addressOf(user))
			addresses = append(addresses, h.twinAddressesOf(user)...)
			addresses = append(addresses, user.nicknames...)
		}
	}
	for _, forward := range h.forwards {
		addresses = append(addresses, forward.address)
	}
	return addresses
}
