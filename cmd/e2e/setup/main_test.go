// Package setup tests "postraft init" and "postraft invite" without systemd. "make site" tests them with it.
package setup

import (
	"testing"

	"postraft/cmd/e2e/internal/clitest"
)

func TestMain(m *testing.M) {
	clitest.Main(m)
}
