package chaos

import (
	"testing"

	"postraft/cmd/internal/kit"
)

func TestMain(m *testing.M) {
	kit.Main(m)
}
