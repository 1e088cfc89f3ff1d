// Package postfixhelp has the instructions that both "postraft help postfix" and "postraft_proxymap --help" print.
package postfixhelp

// Steps connects Postfix to the agent by hand. It fits 80 columns. The lines for master.cf and main.cf are not indented, because
// Postfix would take a pasted line for the continuation of the previous one.
const Steps = `1. In master.cf, replace the services proxymap and proxywrite with these:

proxymap         unix - - n - 1 postraft_proxymap -n proxymap
    --passthrough proxymap-local --standby
proxywrite       unix - - n - 1 postraft_proxymap -n proxywrite
    --passthrough proxywrite-local --standby
proxymap-local   unix - - n - - proxymap -n proxymap
proxywrite-local unix - - n - 1 proxymap -n proxywrite

If the agent's directories are not /run/postraft and /var/lib/postraft, add
--run-dir DIR and --data-dir DIR to the first two services.

2. Reload Postfix, and create a table:

  postfix reload
  postraft table import virtual /etc/postfix/virtual

3. In main.cf, name the table as proxy:raft:NAME:

virtual_alias_maps = proxy:raft:virtual

4. Reload Postfix again, and look up one of the table's keys as root. The status
then says that Postfix is connected:

  postfix reload
  postmap -q info@example.com proxy:raft:virtual
  postraft status

For the details, see postraft-proxymap(8).`
