package site

import (
	"encoding/json"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/cluster"
	"postraft/ops/api"
	"postraft/ops/relays/mta"
)

const sharedMainCF = `compatibility_level = 3.6
mydestination = $myhostname
alias_maps =
virtual_alias_maps = proxy:raft:virtual hash:$config_directory/virtual
`

// postedBy returns the profile that a host with these files posts.
func postedBy(t *testing.T, mainCF, masterCF string) []byte {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{"main.cf": sharedMainCF + mainCF, "master.cf": "smtp inet n - n - - smtpd\n" + masterCF} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	loaded, err := mta.LoadOffline(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	posted, err := json.Marshal(describeHost([]mta.Setup{{Config: loaded.Config}}, false, nil))
	if err != nil {
		t.Fatal(err)
	}
	return posted
}

func TestProfile_HasNoSecrets(t *testing.T) {
	const secret = "abcdefghijklmnopqrstuvwxyz"
	posted := postedBy(t,
		"smtp_sasl_password_maps = proxy:inline:{ [relay.example]=user:"+secret+" }\n"+
			"mailbox_command = /usr/bin/deliver --key "+secret+"\n"+
			"smtpd_client_restrictions = reject_rbl_client "+secret+".zen.example\n"+
			"postscreen_dnsbl_sites = "+secret+".zen.example\n",
		"union unix - - n - - smtp -o { smtp_sasl_password_maps = unionmap:{static:user:a, static:user:a"+secret+", proxy:raft:logins} }\n"+
			"out unix - - n - - smtp -o smtp_sasl_password_maps=static:user:"+secret+"\n"+
			"hook unix - n n - - pipe user=nobody argv=/usr/bin/hook --token "+secret+"\n")
	if position := strings.Index(string(posted), secret); position >= 0 {
		t.Errorf("the profile has a secret after %s", posted[max(0, position-200):position])
	}
	if !strings.Contains(string(posted), "proxy:raft:virtual") || !strings.Contains(string(posted), "proxy:raft:logins") {
		t.Errorf("the profile lacks the tables: %s", posted)
	}
}

// TestView_Groups ensures that the name and the directories of a host make no difference, and that everything else does.
func TestView_Groups(t *testing.T) {
	posts := map[string][]byte{
		"mx1":  postedBy(t, "myhostname = mx1.example.com\n", ""),
		"mx2":  postedBy(t, "myhostname = mx2.example.com\ndata_directory = /srv/data\nqueue_directory = /srv/queue\n", ""),
		"mx3":  postedBy(t, "myhostname = mx3.example.com\nrelay_domains = example.org\n", ""),
		"mx4":  postedBy(t, "myhostname = mx4.example.com\n", "587 inet n - n - - smtpd -o sender_bcc_maps=proxy:raft:bcc\n"),
		"bare": []byte(`{"instances":null}`),
		"old":  nil,
	}
	var hosts []decodedHost
	for _, name := range []string{"mx1", "mx2", "mx3", "mx4", "bare", "old"} {
		host := decodeHost(posts[name])
		host.Server = cluster.Server{ID: name, Name: name}
		hosts = append(hosts, host)
	}
	view := New(Config{}).newView(hosts)
	relays := view.Describe()

	var groups []string
	for _, group := range relays.Groups {
		groups = append(groups, strings.Join(group.Nodes, "+"))
	}
	if !slices.Equal(groups, []string{"mx1+mx2", "mx3", "mx4"}) {
		t.Errorf("the groups are %q, and differ in %v", groups, relays.Differences)
	}
	isExpected := func(difference api.RelayDifference) bool {
		return difference.Parameter == "relay_domains" && slices.Equal(difference.Values, []string{"", "example.org", ""})
	}
	if !slices.ContainsFunc(relays.Differences, isExpected) {
		t.Errorf("the differences are %v", relays.Differences)
	}
	if !slices.Equal(relays.WithoutPostfix, []string{"bare"}) || len(relays.Unknown) != 1 || relays.Unknown["old"] == "" {
		t.Errorf("without Postfix: %q; unknown: %q", relays.WithoutPostfix, relays.Unknown)
	}
	if uses := view.Uses("bcc"); len(uses) != 1 || uses[0].Parameter != "sender_bcc_maps" {
		t.Errorf("a table that only the master.cf of one relay names has the uses %v", uses)
	}
}

// TestView_UnfinishedMigration ensures that a relay needs the tables that its migration has approved, although nothing looks them up yet.
func TestView_UnfinishedMigration(t *testing.T) {
	const approvals = "proxy_read_maps = $virtual_alias_maps $postraft_migration_read_maps\n" +
		"postraft_migration_read_maps = proxy:static:postraft proxy:raft:virtual proxy:raft:routes\n"
	view := New(Config{}).newView([]decodedHost{decodeHost(postedBy(t, approvals, ""))})

	if got, want := view.Describe().Groups[0].Tables, []string{"routes", "virtual"}; !slices.Equal(got, want) {
		t.Errorf("the relay needs the tables %q, want %q", got, want)
	}
	if uses := view.Uses("routes"); len(uses) > 0 {
		t.Errorf("a table that is only approved has the uses %v", uses)
	}
}

// TestProfile_WithoutHost ensures that exactly what belongs to one host is replaced. Relays must not pass for equal otherwise.
func TestProfile_WithoutHost(t *testing.T) {
	var profile instanceProfile
	profile.Dir = "/etc/postfix"
	profile.Parameters = map[string]string{"myhostname": "mx1.example.com"}
	for _, address := range []string{"127.0.0.1", "192.0.2.1", "2001:db8::1"} {
		profile.Interfaces = append(profile.Interfaces, netip.MustParseAddr(address))
	}
	const common = "127.0.0.1 192.0.2.2 192.0.2.1/24 hash:/etc/postfix/virtual"
	if got := profile.withoutHost(common + ", 192.0.2.1/32 [2001:db8::1]/128 mx1.example.com"); got != common+" $address $myhostname" {
		t.Errorf("got %s", got)
	}
}
