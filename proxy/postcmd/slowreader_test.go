package postcmd_test

import (
	"testing"
	"time"

	"postraft/proxy/postcmd"
)

// A slowWriter stalls as a process on an overloaded host does.
type slowWriter struct{}

func (slowWriter) Write(data []byte) (int, error) {
	time.Sleep(1500 * time.Millisecond)
	return len(data), nil
}

// TestRunPostfix_SlowReader ensures that a command does not count as failed because its output is read well after its exit.
func TestRunPostfix_SlowReader(t *testing.T) {
	t.Parallel()
	if _, err := postcmd.RunPostfix(t.Context(), "", "echo", nil, slowWriter{}, "output"); err != nil {
		t.Error(err)
	}
}
