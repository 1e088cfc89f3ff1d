// Package master has what a service process of Postfix's master(8) needs, and the link on which such a process, the front
// end, passes its listening sockets to the agent.
//
// # What master(8) provides
//
//	argv        the options of all Postfix daemons, then the arguments in master.cf (ParseArgs)
//	environment MAIL_CONFIG, MAIL_LOGTAG, POSTLOG_SERVICE, POSTLOG_HOSTNAME, GENERATION (octal)
//	fd 0 1 2    /dev/null
//	fd 3 4      a pipe for mail flow control, which Inherit closes
//	fd 5        the status socket: the process reports its state; end of file means that it must finish (Status)
//	fd 6 ...    the listening sockets, which master(8) keeps open when the process ends
//
// The working directory is queue_directory. The user is always root: the process itself has to obey the options -u and -c
// (DropPrivileges).
//
// # What master(8) expects
//
// The process must accept waiting connections or exit with a status other than 0. If it exits with 0 while a connection
// waits, master(8) starts the next process at once, in a busy loop.
//
// After its first piece of work the process must report TAKEN and AVAIL once. Otherwise master(8) takes any later failure
// for a "bad command startup" and throttles the service for a minute.
//
// On end of file on fd 5 the process must stop accepting, finish its work and exit with 0.
//
// SIGTERM must keep its default action and end the process at once. When a service was removed from master.cf, master(8)
// waits for its processes in a busy loop.
//
// # How the agent gets the listening sockets
//
// master(8) does not accept on the listening sockets while a process of the service is available. That process, the front
// end, sends the sockets to the agent (FindAgent), and the agent accepts the connections of Postfix (FrontEnds). When the
// link between the two ends, the front end exits, and master(8) starts another one for the next client. Each front end
// reads main.cf once, at its start.
//
// The agent accepts links only from root, because it trusts what the front end says about the tables that main.cf
// approves. The link also carries connections to the stock proxymap(8), whose socket the agent may not be allowed to open,
// and lines for the log of Postfix: warnings, and with the option -v also requests (requestlog.go). Its heartbeats let the
// front end free the clients of a hung agent (clients.go).
package master
