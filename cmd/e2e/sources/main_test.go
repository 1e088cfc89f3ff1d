// Package sources tests sources and "postraft adopt" with real SQL and LDAP servers.
package sources

import (
	"testing"

	"postraft/cmd/e2e/internal/clitest"
)

func TestMain(m *testing.M) {
	clitest.Main(m)
}
