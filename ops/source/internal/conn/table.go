package conn

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"postraft/ops/source/internal/tablecf"
)

// A Table is one of Postfix's SQL or LDAP tables: its settings, and the driver that understands them.
type Table struct {
	Driver Driver
	File   *tablecf.File
}

// Hosts returns the hosts in the order of preference.
func (t Table) Hosts() []string {
	return t.Driver.Hosts(t.File)
}

// Format returns the setting result_format.
func (t Table) Format() tablecf.Format {
	for _, name := range t.Driver.Traits().Format {
		if format := t.File.Get(name); format != "" {
			return tablecf.Format(format)
		}
	}
	return tablecf.Unformatted
}

// NewNotes returns empty notes for a reading of the table, which know its password.
func (t Table) NewNotes() *tablecf.Notes {
	notes := tablecf.NewNotes(t.File)
	notes.AddSecrets(t.File.Get(t.Driver.Traits().Password))
	return notes
}

// Login returns a text that is equal for tables which can share a connection: they reach the same hosts, with the same account, and in the
// same encoding. It has the password, so it must not leave the process.
func (t Table) Login() string {
	parts := append([]string{t.Driver.Traits().Type}, t.Hosts()...)
	for _, name := range t.File.Names() {
		if value := t.File.Get(name); value != "" && isLoginSetting(name) {
			parts = append(parts, name, value)
		}
	}
	return fmt.Sprintf("%q", parts)
}

// DefaultEncoding returns the encoding in which this host's Postfix makes its lookups if the file sets none. It is empty if Postfix leaves
// that to the client library, or is too old to have the setting. So an upgrade of Postfix can change it, and with it any answer.
func (t Table) DefaultEncoding() string {
	traits := t.Driver.Traits()
	if traits.DefaultEncoding == "" || t.File.IsForPostfixBefore(3, traits.EncodingSince) {
		return ""
	}
	return traits.DefaultEncoding
}

// sessionKey returns a text that changes whenever an existing session would no longer answer as Postfix's own does.
func (t Table) sessionKey() string {
	return t.Login() + t.DefaultEncoding()
}

// Passwords returns the passwords of the login: that of the setting, and those in the URIs among the hosts.
func (t Table) Passwords() []string {
	passwords := []string{t.File.Get(t.Driver.Traits().Password)}
	for _, host := range t.Hosts() {
		account := strings.TrimPrefix(uriLogin.FindString(host), "://")
		if _, password, hasPassword := strings.Cut(account, ":"); hasPassword {
			passwords = append(passwords, strings.TrimSuffix(password, "@"))
		}
	}
	return passwords
}

// isLoginSetting reports whether a setting takes effect at the login. Postfix uses the same names in all its table types.
func isLoginSetting(name string) bool {
	prefixes := []string{"tls_", "sasl_", "option_", "bind"}
	names := []string{"user", "password", "dbname", "charset", "encoding", "server_port", "start_tls"}
	return slices.Contains(names, name) || slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// uriLogin matches the part of a URI that has an account and a password.
var uriLogin = regexp.MustCompile(`://[^/]*@`)

// WithoutLogin removes the account and the password from a URI. It leaves any other text as it is.
func WithoutLogin(uri string) string {
	return uriLogin.ReplaceAllString(uri, "://")
}

// PublicHosts returns the hosts without the logins and parameters of their URIs, so that they can be shown.
func (t Table) PublicHosts() string {
	var hosts []string
	for _, host := range t.Hosts() {
		host, _, _ = strings.Cut(WithoutLogin(host), "?")
		hosts = append(hosts, host)
	}
	return strings.Join(hosts, " ")
}

// Describe names the database for a person, as in "the mysql database mail on db1 db2".
func (t Table) Describe() string {
	return t.Driver.Describe(t.File) + " " + t.PublicHosts()
}

// NoticeDeviations adds a notice for each setting with which Postfix may get other answers than the dump has.
//
// Often nothing shows that at first. With chase_referrals = yes, all answers are equal until somebody adds a referral. So every setting
// that the driver does not know gets a notice, whatever the server has at the moment.
func (t Table) NoticeDeviations(notes *tablecf.Notes) {
	traits := t.Driver.Traits()
	common := []string{traits.Account, traits.Password, "domain", "expansion_limit", tablecf.SecretValues}
	known := slices.Concat(common, traits.Address, traits.Format, traits.Lookup, traits.Dump, traits.Options, traits.Files)
	for _, name := range t.File.Names() {
		// A line without a proper name may be a part of a password, and must not be quoted.
		if !slices.Contains(known, name) && isSettingName(name) && t.File.Get(name) != "" {
			notes.Notice("postraft does not know the setting %s", name)
		}
	}
	t.Driver.NoticeDeviations(t.File, notes)
}

func isSettingName(name string) bool {
	return name != "" && strings.Trim(strings.ToLower(name), "abcdefghijklmnopqrstuvwxyz_") == ""
}
