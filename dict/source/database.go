package source

import (
	"fmt"
	"strings"
)

// Database describes the server of an SQL or LDAP source or of a fallback copy, without passwords. It returns "" for other sources, and
// if the file cannot be read.
func (s Source) Database() string {
	f := s.serverFile()
	if f == nil {
		return ""
	}
	if f.kind == kindLDAP {
		return "the LDAP server " + f.publicHosts()
	}
	return fmt.Sprintf("the %s database %s on %s", f.kind, f.databaseName(), f.publicHosts())
}

// serverFile returns the settings of an SQL or LDAP source or of a fallback copy, or nil.
func (s Source) serverFile() *file {
	var f *file
	switch {
	case s.IsFallback():
		if text, path, err := s.fallbackText(); err == nil {
			f, _ = parseFile(s.FallbackFor().Type, path, text)
		}
	case s.IsServer():
		f, _ = s.open()
	}
	return f
}

// publicHosts returns the hosts of a file, without the logins and parameters in their URIs.
func (f *file) publicHosts() string {
	var hosts []string
	for _, host := range f.login.hosts() {
		host, _, _ = strings.Cut(urlLogin.ReplaceAllString(host, "://"), "?")
		hosts = append(hosts, host)
	}
	return strings.Join(hosts, " ")
}
