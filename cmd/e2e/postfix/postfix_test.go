package postfix

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/template"

	"postraft/cmd/internal/kit"
)

// A postfix is a kit.Relay whose configuration a test changes setting by setting.
type postfix struct {
	*kit.Relay
	t        *testing.T
	settings map[string]string
	master   masterCF
}

func TestMain(m *testing.M) {
	kit.Main(m)
}

// masterCF is what tests change in master.cf.
type masterCF struct {
	SMTP     string // the host and port of smtpd(8)
	Chroot   string // the chroot column of our services
	Options  string // words behind our command
	Limit    string
	Wrapper  string // command of our services
	Extra    string
	SMTPOpts string
	Stock    bool // Postfix's own proxymap(8), as before there was a postraft

	HidePostlog bool // postlogd(8) gets a private socket, to which nobody logs
}

var masterTemplate = template.Must(template.New("master.cf").Parse(`
{{.SMTP}} inet n - n - - smtpd{{.SMTPOpts}}
pickup unix n - n 60 1 pickup
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
rewrite unix - - n - - trivial-rewrite
bounce unix - - n - 0 bounce
defer unix - - n - 0 bounce
trace unix - - n - 0 bounce
verify unix - - n - 1 verify
flush unix n - n 1000? 0 flush
smtp unix - - n - - smtp
relay unix - - n - - smtp
showq unix n - n - - showq
error unix - - n - - error
retry unix - - n - - error
discard unix - - n - - discard
local unix - n n - - local
virtual unix - n n - - virtual
lmtp unix - - n - - lmtp
anvil unix - - n - 1 anvil
scache unix - - n - 1 scache
tlsmgr unix - - n 1000? 1 tlsmgr
postlog unix-dgram {{if .HidePostlog}}y{{else}}n{{end}} - n - 1 postlogd
{{if .Stock -}}
proxymap unix - - n - - proxymap
proxywrite unix - - n - 1 proxymap
{{else -}}
proxymap unix - - {{.Chroot}} - {{.Limit}} {{.Wrapper}}{{.Options}} --passthrough proxymap-local
proxywrite unix - - {{.Chroot}} - 1 {{.Wrapper}}{{.Options}} --passthrough proxywrite-local
proxymap-local unix - - n - - proxymap -n proxymap
proxywrite-local unix - - n - 1 proxymap -n proxywrite
{{end -}}
{{.Extra}}
`))

// newPostfix makes an instance that has not been started. runDir is that of the agent that its front ends
// talk to; sink is the port to which all mail is delivered.
func newPostfix(t *testing.T, runDir string, sink int) *postfix {
	t.Helper()
	p := &postfix{Relay: kit.NewRelay(kit.NewPostfix(t)), t: t}
	relay := fmt.Sprintf("smtp:[127.0.0.1]:%d", sink)
	p.settings = map[string]string{
		"inet_interfaces":                     "127.0.0.1",
		"inet_protocols":                      "ipv4",
		"myhostname":                          "mx.local.test",
		"mydestination":                       "local.test",
		"mynetworks":                          "127.0.0.0/8",
		"local_recipient_maps":                "proxy:unix:passwd.byname",
		"alias_maps":                          "",
		"virtual_alias_domains":               "alias.test",
		"virtual_alias_maps":                  "proxy:raft:virtual",
		"relay_domains":                       "relay.test",
		"relay_recipient_maps":                "proxy:raft:recipients",
		"smtpd_sender_restrictions":           "check_sender_access proxy:raft:senders",
		"relocated_maps":                      "proxy:raft:relocated",
		"proxy_write_maps":                    "proxy:raft:virtual proxy:raft:cache proxy:raft:made",
		"default_transport":                   relay,
		"relay_transport":                     relay,
		"local_transport":                     relay,
		"smtp_tls_security_level":             "none",
		"smtpd_client_connection_rate_limit":  "0",
		"smtpd_client_connection_count_limit": "0",
		"smtpd_peername_lookup":               "no",
		"smtp_dns_support_level":              "disabled",
		"smtpd_delay_open_until_valid_rcpt":   "no",
		"minimal_backoff_time":                "2s",
		"maximal_backoff_time":                "2s",
		"queue_run_delay":                     "2s",
		"smtp_connection_cache_on_demand":     "no",
	}
	for line := range strings.Lines(p.BaseSettings()) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " = ")
		p.settings[name] = value
	}
	p.master = masterCF{SMTP: p.SMTP, Chroot: "n", Limit: "1", Wrapper: "postraft_proxymap", Options: " --run-dir " + runDir}
	return p
}

// configure writes main.cf and master.cf.
func (p *postfix) configure() {
	p.t.Helper()
	var settings strings.Builder
	for _, name := range slices.Sorted(maps.Keys(p.settings)) {
		fmt.Fprintf(&settings, "%s = %s\n", name, p.settings[name])
	}
	p.Write("main.cf", settings.String())

	var services strings.Builder
	kit.Must(p.t, masterTemplate.Execute(&services, p.master))
	p.Write("master.cf", services.String())
}

// start writes the configuration, and starts the instance. Start keeps main.cf and master.cf as they are.
func (p *postfix) start() {
	p.t.Helper()
	p.configure()
	p.Start()
}

// postmap runs postmap(1) on a proxied table.
func (p *postfix) postmap(flag, key, table string) (string, int) {
	p.t.Helper()
	return p.Command("postmap", flag, key, "proxy:"+table)
}

// collectLog must precede start; see kit.Postfix.ReplacePostlogd.
func (p *postfix) collectLog() {
	p.t.Helper()
	p.master.HidePostlog = true
	p.ReplacePostlogd()
}

// approveSecret is what the front end logs when it is asked for the table secret, which main.cf does not approve.
const approveSecret = "warning: to approve this table for read-only access, list proxy:raft:secret in main.cf:proxy_read_maps"

// queueRace matches what Postfix logs if the qmgr(8) after a reload locks a message that its predecessor has just given to smtp(8).
var queueRace = regexp.MustCompile(`/smtp\[\d+\]: fatal: shared lock active/|/smtp: bad command startup`)

// quiet fails the test if the log has a line with one of the words.
func (p *postfix) quiet(words ...string) {
	p.t.Helper()
	for line := range strings.Lines(p.Log()) {
		for _, w := range words {
			if strings.Contains(line, w) && !queueRace.MatchString(line) {
				p.t.Errorf("unwelcome log line: %s", line)
			}
		}
	}
}
