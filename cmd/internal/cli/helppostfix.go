package cli

// This file has the help page on how Postfix is connected to the agent.

// postfixTopicStart opens the page "postraft help postfix", which belongs to no command.
const postfixTopicStart = `Postfix reaches the agent through postraft_proxymap, which replaces its proxymap
service. "postraft adopt --apply" sets that up, and migrates your tables. To do
it by hand:

`
