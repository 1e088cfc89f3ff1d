// Package adopt migrates the tables of a Postfix instance to raft tables, and back, and verifies that the answers stay the same.
//
// The command "postraft adopt" opens a Relay, and gets a Migration or a Revert from it. Each of the two lists the order of its methods.
//
// A migration edits files that people and other tools keep editing, so the agent continues to check the relay. These packages below this
// one serve that purpose:
//
//	migration     the record of what the command has changed, and its comparison with main.cf and master.cf
//	filemerge     what an edit of an original file changes in its raft table, as a pure function
//	adoptedfile   the original files: reads their versions, and stores the one that was merged last
//	adopted       the agent's monitor, which merges the edits, and reports a difference that the command then repairs
//	mergeclient   asks the agent what has become of an edit, for this command and for "postraft merge"
//
// The command reaches the agent through its API, and merges no edit itself.
//
// A first migration, a repair and a revert take the same steps, which are the internal packages:
//
//	observe   reads the present state: main.cf, master.cf, the agent, and the record of earlier migrations
//	usage     finds the tables that a configuration uses, and what can replace each use
//	baseline  says what earlier migrations have done, and derives the configuration from which a plan starts
//	plan      decides what becomes of each table, and derives the wanted configuration
//	diff      turns the difference between the two into edits, which a preview shows
//	apply     carries those edits out while mail flows; its Migrate and Revert each list the steps of one direction
//
// Four more deal with the content of the tables: load reads it, importer copies it into the cluster, exporter writes it back to the
// files, and verify compares the answers. Package rollout replaces configuration files in stages, and restores them after a failure.
//
// The packages use Postfix's terms, and these few of their own. The examples are for hash:/etc/postfix/virtual and mysql:/etc/postfix/box.cf.
//
//	original        the table before its migration: hash:/etc/postfix/virtual
//	raft table      the table in the cluster that replaces it: proxy:raft:virtual
//	use             one occurrence of a table in main.cf or master.cf: the word in virtual_alias_maps
//	mirror          a local file that the agent keeps equal to a raft table, for programs that cannot use proxymap(8)
//	reload stamp    an empty database beside a mirror, whose replacement makes Postfix read the mirror again: nets.stamp
//	watched file    an original that Postfix keeps reading, and whose changes the agent imports; the record calls it "published"
//	source          the query with which the agent synchronizes a raft table from the server of box.cf
//	.cf copy        the agent's own version of box.cf, with that query: box.cf.postraft
//	fallback copy   a raft table that answers for box.cf only while its server is down
//	front end       postraft's replacement for proxymap(8) in master.cf
//	record          the file postraft.adopted, in which each migration lists its changes
//	drift           an original that a template has put back in place of its raft table
//	revert          the migration back to the originals, by "adopt --leave"; the record then says "left"
//
// A table stays as it is, with a reason, wherever the package is not sure. Examples are a value that it cannot expand as postconf(1)
// does, a database that it cannot open, and a pattern table in which Postfix and postraft reject different lines.
package adopt
