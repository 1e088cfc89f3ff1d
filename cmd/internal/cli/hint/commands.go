package hint

import "strings"

// RemoveIsForNodes is the hint for a "postraft remove" that does not name a node.
const RemoveIsForNodes = "this command removes a node; " + howToDelete

// ImportIsForOneFile is the hint for a "postraft table import" that is given a directory or several files.
const ImportIsForOneFile = "import one file at a time, or a directory with: postraft apply DIR"

// These hints answer several mistakes.
const (
	howToDelete    = `"postraft delete TABLE KEY" deletes one entry, and "postraft table drop NAME" a whole table`
	howToPut       = "add or change an entry with: postraft put TABLE KEY VALUE"
	howToGet       = "look up a key with: postraft get TABLE KEY"
	howToFind      = "search all tables with: postraft find TEXT"
	howToList      = `"postraft table list" lists the tables, and "postraft list TABLE" the entries of one`
	howToImport    = "create or replace a table from a file with: postraft table import NAME FILE"
	howToExport    = "write a table to a file with: postraft table export NAME >FILE"
	howToBackUp    = "back up all tables with: postraft snapshot save FILE"
	howToAddNode   = `to add a node, run "postraft invite" on a member, and "postraft init --join FILE" on the new host`
	howToAddSource = `a database or directory is a source: test it with "postraft source check KIND:FILE", ` +
		`and migrate it with "postraft adopt"`
	howToQuote = `put quotes around a value that has spaces, as in "ann@example.com, bob@example.com" or "REJECT no thanks"`
)

// ForCommand returns the hint for a word that is no subcommand of parent, but is a command in other tools.
func ForCommand(parent, word string) string {
	isAdd := isOneOf(word, "add new create")
	isDelete := isOneOf(word, "delete del remove rm drop destroy unset")
	switch {
	case parent == "" && isDelete, parent == "table" && isDelete:
		return howToDelete
	case parent == "":
		return forTopLevel(word)
	case parent == "table":
		return forTableCommand(word)
	case parent == "token" && isAdd:
		return "use: postraft token create NAME"
	case parent == "token" && isDelete:
		return "use: postraft token revoke NAME"
	case parent == "snapshot" && isAdd:
		return howToBackUp
	case parent == "snapshot" && isOneOf(word, "status info verify"):
		return "use: postraft snapshot inspect FILE"
	case parent == "source" && isAdd:
		return howToAddSource
	default:
		return ""
	}
}

func forTopLevel(word string) string {
	switch strings.ToLower(word) {
	case "add", "set", "insert", "update", "edit", "change", "alias", "forward":
		return howToPut
	case "query", "lookup", "read":
		return howToGet
	case "search", "grep":
		return howToFind
	case "ls", "show", "cat", "print", "tables", "maps", "aliases":
		return howToList
	case "load", "upload", "postmap", "postalias", "newaliases":
		return howToImport
	case "dump":
		return howToExport
	case "backup":
		return howToBackUp
	case "revert", "rollback", "undelete":
		return `find the change with "postraft history", and revert it with "postraft undo --index N"`
	case "log", "logs", "audit", "changes":
		return `"postraft history" lists the changes, and "journalctl -u postraft" shows the agent's log`
	case "start", "stop", "restart", "enable", "disable":
		return "the agent is a service: systemctl " + strings.ToLower(word) + " postraft"
	case "reload", "flush", "rebuild", "commit":
		return "changes of tables take effect at once; after editing postraft.cf, run: systemctl reload postraft"
	case "run", "serve", "server", "daemon":
		return `"postraft agent" runs the agent in the foreground, and "postraft init" sets it up as a service`
	case "setup", "install", "configure", "config", "bootstrap":
		return "set up this host and its postraft.cf with: postraft init"
	case "demo", "tutorial":
		return "run a sample site on this machine with: postraft dev --demo"
	case "migrate", "convert":
		return "migrate the tables of Postfix with: postraft adopt"
	case "uninstall", "unadopt":
		return "return Postfix to its own tables with: postraft adopt --leave"
	case "test", "verify", "validate", "lint", "doctor", "trace":
		return `"postraft check" finds what breaks mail, and "postraft route ADDRESS" traces one recipient`
	case "health", "ping", "info", "state", "stats":
		return `"postraft status" describes this node, and "postraft table info NAME" a table`
	case "node", "nodes", "peers", "cluster", "leader":
		return howToManageNodes
	case "block", "blacklist", "deny", "allow", "whitelist":
		return "add an entry to an access table with: postraft put TABLE KEY REJECT (or OK)"
	case "unblock":
		return howToDelete
	case "login", "user", "users", "passwd", "console", "web", "ui":
		return "the console and the API need a token: postraft token create NAME"
	default:
		return forClusterCommand(word)
	}
}

func forTableCommand(word string) string {
	switch strings.ToLower(word) {
	case "add", "new":
		return `create a table with "postraft table create NAME"; ` + howToPut
	case "edit", "update", "insert":
		return howToPut
	case "ls", "show", "cat", "print", "view":
		return howToList
	case "load", "reload", "upload":
		return howToImport
	case "dump", "save", "backup", "copy", "cp":
		return howToExport
	case "move", "mv":
		return "use: postraft table rename OLD NEW"
	case "describe", "status", "stats", "count":
		return "use: postraft table info NAME"
	case "query", "lookup":
		return howToGet
	default:
		return ""
	}
}

// ForArgumentCount returns the hint for a command that does not take this number of arguments.
func ForArgumentCount(command string, count int) string {
	switch {
	case command == "list" && count == 0:
		return howToList
	case count == 0:
		return "" // The usage line says all that is known.
	case isOneOf(command, "put ban") && count > 3:
		return howToQuote
	case command == "put":
		return "the table, the key and the value are separate arguments"
	case command == "replace" && count > 2:
		return "select a table with --table; " + howToQuote
	case command == "get" && count == 1:
		return howToFind
	case command == "delete" && count == 1:
		return howToDelete
	case command == "table import" && count == 1:
		return `name both the table and the file, or "-" for standard input; for a directory, use: postraft apply DIR`
	default:
		return forSurplusArguments(command)
	}
}

func forSurplusArguments(command string) string {
	switch command {
	case "remove":
		return RemoveIsForNodes
	case "delete":
		return "give one key, without its value; to remove one recipient from that alias, use: postraft delete TABLE KEY --member ADDRESS"
	case "list":
		return "select keys with --prefix, or " + howToGet
	case "find":
		return "select a table with --table, and put quotes around a text that has spaces"
	case "route":
		return "give only the recipient, since main.cf selects the tables"
	case "adopt":
		return "select a Postfix instance with --config-dir, and tables with --only; --apply carries out the plan"
	case "init", "invite":
		return howToAddNode
	case "leave":
		return "run it on the node that is to leave; for a node that is permanently down, use: postraft remove NAME"
	case "status":
		return `"postraft members" describes the other nodes, and "postraft table info NAME" a table`
	case "table create":
		return "select the type with --type, or " + howToImport
	case "table drop":
		return howToDelete
	case "table export":
		return howToExport
	case "table import":
		return ImportIsForOneFile
	case "table list":
		return howToList
	case "table set":
		return "settings are flags, as in --max-entries 1000; " + howToPut
	default:
		return ""
	}
}
