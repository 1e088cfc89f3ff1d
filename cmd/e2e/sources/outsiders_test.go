package sources

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict/base/testkit"
)

// postfixadminQueries returns queries for the tables of postfixadmin, by name. They select what those in its manual do.
func postfixadminQueries() map[string]string {
	const twinIs = "alias_domain.alias_domain = '%d' AND alias_domain.active = '1' AND "
	return map[string]string{
		"domains":   "SELECT domain FROM domain WHERE domain = '%s' AND active = '1'",
		"transport": "SELECT transport FROM domain WHERE domain = '%s' AND active = '1'",
		"aliases":   "SELECT goto FROM alias WHERE address = '%s' AND active = '1'",
		"boxes":     "SELECT maildir FROM mailbox WHERE username = '%s' AND active = '1'",
		"twin_aliases": "SELECT goto FROM alias, alias_domain WHERE " + twinIs +
			"alias.address = CONCAT('%u', '@', alias_domain.target_domain) AND alias.active = '1'",
		"twin_catchalls": "SELECT goto FROM alias, alias_domain WHERE " + twinIs +
			"alias.address = CONCAT('@', alias_domain.target_domain) AND alias.active = '1'",
		"twin_boxes": "SELECT maildir FROM mailbox, alias_domain WHERE " + twinIs +
			"mailbox.username = CONCAT('%u', '@', alias_domain.target_domain) AND mailbox.active = '1'",
	}
}

// An addressMaker invents addresses from a small stock of words, so that those of strangers resemble those of the site.
type addressMaker struct {
	random *rand.Rand
}

func (m addressMaker) word(words string) string {
	return pickOne(m.random, strings.Fields(words))
}

func (m addressMaker) person() string {
	first := m.word("anna ben carla david eva felix grace hans ines john kim lena maria nina oscar paul rosa sam tom uma vera will")
	last := m.word("smith jones miller garcia meyer schmidt rossi martin lee chen khan novak silva berg young king baker wood")
	forms := []string{first + "." + last, first + "." + last, first, first[:1] + last, first[:1] + "." + last, last, first + "_" + last,
		fmt.Sprint(first, m.random.IntN(100))}
	return pickOne(m.random, forms)
}

func (m addressMaker) role() string {
	return m.word("info sales support admin office billing noreply no-reply newsletter postmaster abuse contact hello bounce mail news")
}

func (m addressMaker) company() string {
	return m.word("north blue city green smart best home first") + m.word("- - x") + m.word("shop bank travel media law care foods tech") +
		m.word(".com .com .net .org .de .co.uk .berlin")
}

func (m addressMaker) provider() string {
	return m.word("gmail.com gmail.com outlook.com yahoo.com gmx.de web.de icloud.com t-online.de")
}

// sender returns the envelope sender of a message for a recipient: a person, a company, or a mailer that encodes addresses.
func (m addressMaker) sender(recipient string) string {
	local, domain, _ := strings.Cut(recipient, "@")
	token := fmt.Sprintf("%x", m.random.Uint32())
	return pickOne(m.random, []string{
		m.person() + "@" + m.provider(),
		m.person() + "@" + m.provider(),
		m.person() + "+" + m.role() + "@" + m.provider(),
		m.person() + "@" + m.company(),
		m.role() + "@" + m.company(),
		m.role() + "@" + m.word("mail news em") + "." + m.company(),
		"bounce+" + token + "-" + local + "=" + domain + "@mg." + m.company(),
		"bounces+" + local + "=" + domain + "@" + m.company(),
		m.role() + "-bounces+" + local + "=" + domain + "@lists." + m.company(),
		"SRS0=" + token[:2] + "=AB=" + m.provider() + "=" + m.person() + "@" + m.company(),
		"prvs=" + token + "=" + m.person() + "@" + m.company(),
		token + "-" + token + "-000000@eu-west-1.mailer.example",
		"",
	})
}

// storePostfixadminSite creates the tables of a site, and returns its domains and the addresses that receive mail.
func storePostfixadminSite(server *sqlkit.Database, m addressMaker, size int) (domains, recipients []string) {
	server.Exec(
		"CREATE TABLE domain (domain VARCHAR(255) PRIMARY KEY, transport VARCHAR(255), active INT DEFAULT 1)",
		"CREATE TABLE alias_domain (alias_domain VARCHAR(255) PRIMARY KEY, target_domain VARCHAR(255), active INT DEFAULT 1)",
		"CREATE TABLE mailbox (username VARCHAR(255) PRIMARY KEY, maildir VARCHAR(255), active INT DEFAULT 1)",
		"CREATE TABLE alias (address VARCHAR(255) PRIMARY KEY, goto TEXT, active INT DEFAULT 1)")
	rows := map[string][]string{}
	add := func(table, key, value string) {
		rows[table] = append(rows[table], "('"+key+"', '"+value+"', 1)")
	}
	twins := map[string]string{}
	for i := range size / 20 {
		domains = append(domains, m.company())
		add("domain", domains[i], "discard:inside")
	}
	for _, domain := range domains[:len(domains)/5] {
		twins[domain] = "my" + domain
		add("domain", twins[domain], "discard:inside")
		add("alias_domain", twins[domain], domain)
	}
	for i := range size {
		domain := pickOne(m.random, domains)
		local := m.person()
		add("mailbox", local+"@"+domain, domain+"/"+local+"/")
		add("alias", local+"@"+domain, local+"@"+domain)
		recipients = append(recipients, local+"@"+domain)
		if twin := twins[domain]; twin != "" {
			recipients = append(recipients, local+"@"+twin)
		}
		if i%4 == 0 {
			role := m.role() + "@" + domain
			add("alias", role, local+"@"+domain+","+m.person()+"@"+m.provider())
			recipients = append(recipients, role)
		}
	}
	add("alias", "@"+domains[0], recipients[0])
	for _, table := range slices.Sorted(maps.Keys(rows)) {
		server.Exec("INSERT IGNORE INTO " + table + " VALUES " + strings.Join(rows[table], ", "))
	}
	return domains, recipients
}

// TestFallback_OutsideSenders ensures that in an outage, at most one in 1,000 messages from strangers to known recipients is deferred. All
// tables get copies, and Postfix looks the senders up in them too.
func TestFallback_OutsideSenders(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	kit.NeedPostfix(t)
	m := addressMaker{random: rand.New(rand.NewPCG(testSeed(t), 0))}
	server := sqlkit.StartMariaDB(t)
	domains, recipients := storePostfixadminSite(server, m, testkit.Size(400, 2000))

	dir := kit.ShortDir(t)
	var agentArgs []string
	for name, query := range postfixadminQueries() {
		file := writeSettled(t, filepath.Join(dir, name), loginOf(server, "mail")+"query = "+query+"\n", 0o644)
		agentArgs = append(agentArgs, "--source", name+"=fallback:mysql:"+file)
	}
	relay := startHostingRelay(t, fmt.Sprintf(`smtpd_reject_unlisted_sender = yes
virtual_mailbox_domains = %[1]s/domains
virtual_mailbox_maps = %[1]s/boxes %[1]s/twin_boxes
virtual_alias_maps = %[1]s/aliases %[1]s/twin_aliases %[1]s/twin_catchalls
transport_maps = %[1]s/transport
`, "proxy:mysql:"+dir))
	startAgentsFor(t, 1, []*mailRelay{relay}, agentArgs...)
	relay.Adopt("--repair") // This connects Postfix to the agent, and makes no table a source.
	syncCompletely(t, relay.Agent, "boxes")
	awaitCurrentCopies(t, relay.Agent, len(postfixadminQueries()))
	server.Kill()

	session, err := kit.DialSMTP(relay.SMTP)
	kit.Must(t, err)
	defer session.Close()
	messages := testkit.Size(2000, 20_000)
	var deferrals []string
	for sent := 0; sent < messages; {
		recipient := pickOne(m.random, recipients)
		sender := m.sender(recipient)
		if _, domain, _ := strings.Cut(sender, "@"); slices.Contains(domains, domain) {
			continue // This sender is not an outsider.
		}
		sent++
		reply, err := session.Transaction("RSET", "MAIL FROM:<"+sender+">", "RCPT TO:<"+recipient+">")
		kit.Must(t, err)
		switch reply[0] {
		case '4':
			deferrals = append(deferrals, fmt.Sprintf("from %s to %s: %s", sender, recipient, reply))
		case '5':
			t.Fatalf("from %s to %s: %s", sender, recipient, reply)
		}
	}
	t.Logf("%d of %d messages are deferred", len(deferrals), messages)
	if len(deferrals) > messages/1000 {
		t.Errorf("that is more than one in 1,000:\n%s", strings.Join(deferrals[:min(len(deferrals), 20)], "\n"))
	}
}
