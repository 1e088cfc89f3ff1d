package exporter

// This file decides who may read the files that a revert writes. A table has a text, such as /etc/postfix/sasl_passwd, and usually a
// database that postmap(1) builds from it, such as sasl_passwd.db. Either may have been deleted since the migration, or replaced by a stub.
//
// Invariant: a revert shows the entries of a table to nobody who could not read them before.
//
// A file that has stayed in place keeps its permissions. For any other, these rules apply in order:
//
//  1. It gets the permissions that the agent has noted for it, or else those of the table's other file.
//  2. If all users could then read it, although they cannot read the other file, it gets the permissions of the other file.
//  3. If nothing is known, it gets the mode 644. A table with secrets gets 640 and Postfix's group instead, because proxymap(8) may have
//     to read it.

import (
	"cmp"
	"fmt"
	"os"
	"os/user"
	"strconv"

	"postraft/dict/safefile"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/internal/migration/adoptedfile"
)

// A filePair has the permissions of the two files of a table. Those of a missing file are the zero value.
type filePair struct {
	text     adoptedfile.Permissions
	database adoptedfile.Permissions
}

// permissionFacts is the input of choosePermissions.
type permissionFacts struct {
	present filePair // of the files as they are now
	noted   filePair // by the agent

	isTextOutdated bool // the text does not build the database, so it may be a stub
	isSecret       bool // the entries are private, whatever the permissions of the present files
	publicDefault  adoptedfile.Permissions
	secretDefault  adoptedfile.Permissions
}

// choosePermissions returns the permissions that the files of a table should have after the revert.
func choosePermissions(facts permissionFacts) filePair {
	fallback := facts.publicDefault
	if facts.isSecret {
		fallback = facts.secretDefault
	}
	text := cmp.Or(facts.noted.text, facts.present.text)
	database := cmp.Or(facts.noted.database, facts.present.database)
	chosen := filePair{
		text:     cmp.Or(text, database, fallback),
		database: cmp.Or(database, text, fallback),
	}

	hasText := facts.present.text.IsKnown()
	hasDatabase := facts.present.database.IsKnown()
	mayBeStub := hasDatabase && facts.isTextOutdated
	wasBare := facts.noted.database.IsKnown() && !facts.noted.text.IsKnown() // The agent notes no text for a bare database.
	if hasDatabase && !hasText || mayBeStub || wasBare {
		chosen.text = privateIfOtherIs(chosen.text, database)
	}
	if hasText && !hasDatabase {
		chosen.database = privateIfOtherIs(chosen.database, text)
	}
	if facts.isSecret {
		chosen.text = privateIfOtherIs(chosen.text, facts.secretDefault)
		chosen.database = privateIfOtherIs(chosen.database, facts.secretDefault)
	}
	return chosen
}

// privateIfOtherIs returns the other permissions if only those are private, and otherwise the own ones.
func privateIfOtherIs(own, other adoptedfile.Permissions) adoptedfile.Permissions {
	if own.IsPublic() && other.IsPrivate() {
		return other
	}
	return own
}

// permissionFactsOf examines the files of a table. databasePath equals the path of the text if the table has no database.
func (e *Export) permissionFactsOf(t *plan.Table, databasePath string) permissionFacts {
	facts := permissionFacts{
		present:        filePair{text: adoptedfile.PermissionsOf(t.Name.Map), database: adoptedfile.PermissionsOf(databasePath)},
		isTextOutdated: t.Source == nil,
		publicDefault:  adoptedfile.Permissions{Mode: 0o644, UID: os.Geteuid(), GID: os.Getegid()},
		secretDefault:  secretPermissions(e.revert.Settings.Value("mail_owner")),
	}

	original := e.originalOf(t.RaftTable)
	noted := original.CurrentPermissions()
	hasAnyFile := facts.present != filePair{}
	if isFileOf(original, t) {
		facts.noted = filePair{text: noted.Text.Permissions, database: noted.Database.Permissions}
	} else if !hasAnyFile {
		// The entries go to a new place, as with --name. Other programs may read them there, so only their privacy carries over.
		facts.isSecret = noted.Text.IsPrivate() || noted.Database.IsPrivate()
	}

	// Files that all users can read are the operator's choice only if they already contain passwords.
	if e.revert.HasPasswords(t) && !e.hasEntriesOnDisk[t] {
		facts.isSecret = true
	}
	return facts
}

// secretPermissions returns the permissions of a file that only its owner and the group of Postfix's user can read. A user other than root
// cannot choose that group, and gets the mode 600.
func secretPermissions(mailOwner string) adoptedfile.Permissions {
	ownerOnly := adoptedfile.Permissions{Mode: 0o600, UID: os.Geteuid(), GID: os.Getegid()}
	account, err := user.Lookup(mailOwner)
	if err != nil || os.Geteuid() != 0 {
		return ownerOnly
	}
	group, err := strconv.Atoi(account.Gid)
	if err != nil {
		return ownerOnly
	}
	return adoptedfile.Permissions{Mode: 0o640, UID: 0, GID: group}
}

// restrictFile gives an existing file the wanted permissions if it has more readers than those allow, and tells the operator.
func restrictFile(t *plan.Table, path string, wanted adoptedfile.Permissions) error {
	if !adoptedfile.PermissionsOf(path).HasMoreReadersThan(wanted) {
		return nil
	}
	file, err := safefile.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	if owner := ownerFor(wanted); owner != nil {
		if err := file.Chown(owner.UID, owner.GID); err != nil {
			return err
		}
	}
	if err := file.Chmod(modeFor(wanted)); err != nil {
		return err
	}
	t.AddNote(fmt.Sprintf("%s now has the mode %o, because its entries are private", path, modeFor(wanted)))
	return nil
}

// optionsForNewFile returns how to create a file with the wanted permissions. If the table's other file has the same, the new one also gets
// its access control list and its SELinux label.
func optionsForNewFile(wanted adoptedfile.Permissions, otherPath string) safefile.Options {
	if adoptedfile.PermissionsOf(otherPath) == wanted {
		return safefile.Options{Like: otherPath}
	}
	return safefile.Options{Mode: modeFor(wanted), Owner: ownerFor(wanted)}
}

// ownerFor returns the owner of a file with the wanted permissions, or nil if this process cannot give files away.
func ownerFor(wanted adoptedfile.Permissions) *safefile.Owner {
	if os.Geteuid() != 0 {
		return nil
	}
	return &safefile.Owner{UID: wanted.UID, GID: wanted.GID}
}

// modeFor returns the mode of a file with the wanted permissions. If the file cannot get the wanted group, its own group gets no access.
func modeFor(wanted adoptedfile.Permissions) os.FileMode {
	const groupBits = 0o070
	getsOtherGroup := os.Geteuid() != 0 && wanted.GID != os.Getegid()
	if getsOtherGroup && wanted.IsPrivate() {
		return wanted.Mode.Perm() &^ groupBits
	}
	return wanted.Mode.Perm()
}
