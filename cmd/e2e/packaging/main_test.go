// Package packaging tests what is shipped beside the programs: the container image, service files, metrics, dashboards and alerts.
package packaging

import (
	"testing"

	"postraft/cmd/e2e/internal/clitest"
)

func TestMain(m *testing.M) {
	clitest.Main(m)
}
