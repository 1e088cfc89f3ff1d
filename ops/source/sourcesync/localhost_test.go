package sourcesync

import "testing"

// TestIsLocalHost ensures that each driver's way to name the node's own machine is recognized.
func TestIsLocalHost(t *testing.T) {
	local := []string{"localhost", "inet:127.0.0.1:3306", "[::1]:5432", "unix:/run/mysqld.sock", "/run/postgresql/.s.PGSQL.5432",
		"ldap://localhost:389", "ldapi://%2frun%2fldapi", "LOCALHOST", "ldap://localhost/dc=x", "ldap://[::1]:389/dc=x", "LDAPI://%2frun"}
	for _, address := range local {
		if !isLocalHost(address) {
			t.Errorf("%s is not local", address)
		}
	}
	for _, address := range []string{"db1", "inet:db1:3306", "192.0.2.1:5432", "ldaps://db1:636/", "ldap://db1/dc=localhost"} {
		if isLocalHost(address) {
			t.Errorf("%s is local", address)
		}
	}
}
