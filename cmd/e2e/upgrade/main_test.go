// Package upgrade tests compatibility with the data of all releases, and with the commands, requests and Go names of the last one.
package upgrade

import (
	"testing"

	"postraft/cmd/e2e/internal/clitest"
)

func TestMain(m *testing.M) {
	clitest.Main(m)
}
