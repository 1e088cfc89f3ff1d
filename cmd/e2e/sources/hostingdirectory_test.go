package sources

// This file stores a hosting on slapd. The standard schemas have no international mail attributes, so others take their place:
//
//	organization    a domain or an alias domain: o is its name, and st is 1 while it is active
//	inetOrgPerson   a user: uid is the login, ou the domain, cn the address, street the target, and st as above; title has the nicknames,
//	                businessCategory the alias domains, description the addresses in those after "smtp:", and manager the deputy
//	device          a forward from cn to l

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/ops/opstest/servertest"
)

const (
	directorySuffix = "dc=example,dc=com"
	hostingBase     = "ou=mail," + directorySuffix
	counterDN       = "employeeNumber=0," + hostingBase // a user without a domain, whom touch changes
)

// A directoryEntry has the values of each attribute.
type directoryEntry map[string][]string

type hostingDirectory struct {
	*servertest.Server
	stored map[string]directoryEntry // by DN
}

func startHostingDirectory(t *testing.T) *hostingDirectory {
	d := &hostingDirectory{Server: startExampleDirectory(t, readerLDIF)}
	d.stop()
	config := filepath.Join(d.Dir, "slapd.conf")
	more := "rootpw admin\nmoduleload ppolicy\noverlay ppolicy\nppolicy_default cn=policy," + directorySuffix + "\n"
	more += "limits dn.exact=" + accountDN(limitedAccount()) + " size=2 size.prtotal=2\n"
	kit.Must(t, os.WriteFile(config, append(clitest.ReadFile(t, config), more...), 0o644))
	d.Ping = func() error { return d.administer(func(*ldap.Conn) error { return nil }) }
	d.Start()

	d.add("cn=policy,"+directorySuffix, directoryEntry{
		"objectClass":   {"device", "pwdPolicy"},
		"pwdAttribute":  {"userPassword"},
		"pwdLockout":    {"TRUE"},
		"pwdMaxFailure": {fmt.Sprint(maxFailedLogins)},
	})
	d.add(hostingBase, directoryEntry{"objectClass": {"organizationalUnit"}})
	return d
}

// administer does some work on a connection that may write.
func (d *hostingDirectory) administer(work func(*ldap.Conn) error) error {
	conn, err := ldap.DialURL("ldap://" + d.Address)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.Bind("cn=admin,"+directorySuffix, "admin"); err != nil {
		return err
	}
	return work(conn)
}

func (d *hostingDirectory) add(dn string, entry directoryEntry) {
	request := ldap.NewAddRequest(dn, nil)
	for name, values := range entry {
		if len(values) > 0 {
			request.Attribute(name, values)
		}
	}
	kit.Must(d.T, d.administer(func(conn *ldap.Conn) error { return conn.Add(request) }))
}

// replace sets some attributes of an entry.
func (d *hostingDirectory) replace(dn string, entry directoryEntry) error {
	request := ldap.NewModifyRequest(dn, nil)
	for name, values := range entry {
		request.Replace(name, values)
	}
	return d.administer(func(conn *ldap.Conn) error { return conn.Modify(request) })
}

func (d *hostingDirectory) store(h hosting) {
	entries := directoryEntries(h)
	for _, dn := range slices.Sorted(maps.Keys(entries)) {
		previous, exists := d.stored[dn]
		switch {
		case !exists:
			d.add(dn, entries[dn])
		case !maps.EqualFunc(previous, entries[dn], slices.Equal):
			kit.Must(d.T, d.replace(dn, entries[dn]))
		}
	}
	for dn := range d.stored {
		if entries[dn] == nil {
			kit.Must(d.T, d.administer(func(conn *ldap.Conn) error { return conn.Del(ldap.NewDelRequest(dn, nil)) }))
		}
	}
	d.stored = entries
}

// directoryEntries returns the entries for a hosting, by DN.
func directoryEntries(h hosting) map[string]directoryEntry {
	entries := map[string]directoryEntry{}
	for _, domain := range h.domains {
		entries["o="+domain.name+","+hostingBase] = directoryEntry{"objectClass": {"organization"}, "st": {flagCell(domain.isActive)}}
	}
	for _, twin := range h.twins {
		entries["o="+twin.name+","+hostingBase] = directoryEntry{"objectClass": {"organization"}, "st": {"1"}}
	}
	for _, user := range h.users {
		entries[userDN(user.id)] = userEntry(h, user)
	}
	if len(h.users) > 0 {
		entries[counterDN] = directoryEntry{"objectClass": {"inetOrgPerson"}, "cn": {"busy"}, "sn": {"busy"}, "uid": {"busy"}}
	}
	for _, forward := range h.forwards {
		entries["l="+forward.target+","+hostingBase] = directoryEntry{"objectClass": {"device"}, "cn": {forward.address}}
	}
	return entries
}

func userDN(id int) string {
	return fmt.Sprintf("employeeNumber=%d,%s", id, hostingBase)
}

func userEntry(h hosting, user hostedUser) directoryEntry {
	entry := directoryEntry{
		"objectClass":      {"inetOrgPerson"},
		"uid":              {user.login},
		"sn":               {user.login},
		"ou":               {h.domainOf(user.domainID).name},
		"cn":               {h.addressOf(user)},
		"street":           {user.target},
		"st":               {flagCell(user.isActive)},
		"title":            slices.Compact(slices.Sorted(slices.Values(user.nicknames))),
		"manager":          {userDN(user.deputyID)},
		"businessCategory": nil,
		"description":      nil,
	}
	for _, twin := range h.twins {
		if twin.baseID == user.domainID {
			entry["businessCategory"] = append(entry["businessCategory"], twin.name)
			entry["description"] = append(entry["description"], "smtp:"+user.login+"@"+twin.name)
		}
	}
	return entry
}

func (d *hostingDirectory) touch() error {
	return d.replace(counterDN, directoryEntry{"roomNumber": {fmt.Sprint(time.Now().UnixNano())}})
}

func accountDN(account databaseAccount) string {
	return "cn=" + account.name + "," + directorySuffix
}

// addAccount ignores the limit of connections, which slapd does not have.
func (d *hostingDirectory) addAccount(account databaseAccount, _ int) {
	d.add(accountDN(account), directoryEntry{"objectClass": {"person"}, "sn": {account.name}, "userPassword": {account.password}})
}

func (d *hostingDirectory) setPassword(account databaseAccount) {
	kit.Must(d.T, d.replace(accountDN(account), directoryEntry{"userPassword": {account.password}}))
}

func (d *hostingDirectory) fileFor(account databaseAccount, settings string) string {
	return fmt.Sprintf("server_host = %s\nversion = 3\nsearch_base = %s\nbind_dn = %s\nbind_pw = %s\n%s\n",
		d.Address, hostingBase, accountDN(account), account.password, settings)
}

// lock suspends the server, because readers of a directory never wait for a writer.
func (d *hostingDirectory) lock() (unlock func()) {
	kit.Suspend(d.T, d.PID())
	return func() { kit.Must(d.T, syscall.Kill(d.PID(), syscall.SIGCONT)) }
}

func (d *hostingDirectory) hostAndPort() string {
	return d.Address
}

func (d *hostingDirectory) stop() {
	d.Kill()
}

// startWithData changes the entries on a port that no client knows, because a directory has no transactions.
func (d *hostingDirectory) startWithData(h hosting) {
	address, args := d.Address, slices.Clone(d.Args)
	d.ChangePort()
	d.Start()
	d.store(h)
	d.stop()
	d.Address, d.Args = address, args
	d.Start()
}
