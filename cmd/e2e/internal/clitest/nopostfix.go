package clitest

import (
	"strings"

	"postraft/cmd/internal/kit"
)

// noPostfixWarning is what every change rightly prints on a host without Postfix.
const noPostfixWarning = "postraft: warning: could not check for problems, because no node of the cluster can read a Postfix configuration\n"

// withoutHostWarning lets tests expect the same standard error on any host. Where Postfix is installed, the warning would be a fault,
// and stays.
func withoutHostWarning(stderr string) string {
	if kit.HasPostfix() {
		return stderr
	}
	return strings.ReplaceAll(stderr, noPostfixWarning, "")
}
