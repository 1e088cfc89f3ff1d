package statuscmd

// Most advice in the status comes from the agent, which cannot know how the command has reached it. So its commands lack flags such as
// --run-dir. Pasted as they are, they would act on this host's own agent, which may belong to another cluster.

import (
	"regexp"
	"strings"

	"postraft/cmd/internal/cli/screen"
)

// commandInAdvice matches the start of a postraft command, but not the name of the service in "systemctl restart postraft".
var commandInAdvice = regexp.MustCompile(`(^|: |"|run )postraft [a-z]`)

// printAgentFlags names the flags that have selected the agent, if the advice that follows has a command without them. It does so only once,
// and only on a terminal.
func (c *statusCommand) printAgentFlags(advice ...string) {
	flags := c.GivenAgentFlags()
	if flags == "" || c.hasPrintedAgentFlags || !screen.IsTerminal(c.Stdout) {
		return
	}
	for _, text := range advice {
		if commandInAdvice.MatchString(text) && !strings.Contains(text, flags) {
			c.Printf("For this agent, add: %s", flags) // The line is never wrapped, so that the flags can be copied.
			c.hasPrintedAgentFlags = true
			return
		}
	}
}
