package adoptedfile

// People delete the original files of a migrated table, and packages put stubs in their place. "postraft adopt --leave" then writes the
// entries again, and must not show them to more users than before. So the agent notes the permissions of the files at each check:
//
//	noted   now                      new note
//	600     644 after chmod          644, because the operator has chosen that mode
//	600     644 on a new version     600, because a stub or a copy gets its mode from the umask
//	644     600                      600
//	600     the file is missing      600

import (
	"cmp"
	"io/fs"
	"os"
	"syscall"

	"postraft/ops/host/acl"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix/dbfile"
)

// The bits of a mode that let users other than the owner read a file.
const (
	groupMayRead  fs.FileMode = 0o040
	othersMayRead fs.FileMode = 0o004
)

// Permissions are the mode, the owner and the group of a file. The zero value means that they are unknown.
type Permissions struct {
	Mode fs.FileMode `json:"mode"`
	UID  int         `json:"uid"`
	GID  int         `json:"gid"`
}

// PermissionsOf returns the permissions of a file, or the zero value if it cannot be examined. If the file has an access control
// list, the mode omits the rights that the list adds.
func PermissionsOf(path string) Permissions {
	info, err := os.Stat(path)
	if err != nil {
		return Permissions{}
	}
	owner := info.Sys().(*syscall.Stat_t)
	return Permissions{Mode: acl.BaseMode(path, info.Mode()), UID: int(owner.Uid), GID: int(owner.Gid)}
}

// IsKnown reports whether p describes a file.
func (p Permissions) IsKnown() bool {
	return p != Permissions{}
}

// IsPublic reports whether all users can read the file.
func (p Permissions) IsPublic() bool {
	return p.Mode&othersMayRead != 0
}

// IsPrivate reports whether some users are known to be unable to read the file.
func (p Permissions) IsPrivate() bool {
	return p.IsKnown() && !p.IsPublic()
}

// HasMoreReadersThan reports whether p lets a group or all users read, and other is known not to.
func (p Permissions) HasMoreReadersThan(other Permissions) bool {
	if !other.IsPrivate() {
		return false
	}
	isSameGroupAllowed := other.Mode&groupMayRead != 0 && other.GID == p.GID
	return p.IsPublic() || p.Mode&groupMayRead != 0 && !isSameGroupAllowed
}

// NotedPermissions are the permissions of one version of a file.
type NotedPermissions struct {
	Permissions
	Stat fsutil.Stat `json:"version"`
}

// updated returns the new note for the file at path, according to the table at the top of this file.
func (noted NotedPermissions) updated(path string) NotedPermissions {
	stat, err := fsutil.StatOf(path)
	current := PermissionsOf(path)
	if err != nil || !current.IsKnown() {
		return noted
	}
	if stat != noted.Stat && current.HasMoreReadersThan(noted.Permissions) {
		return noted
	}
	return NotedPermissions{Permissions: current, Stat: stat}
}

// TablePermissions has the notes for both files of a table, such as /etc/postfix/virtual and virtual.db.
type TablePermissions struct {
	Text     NotedPermissions `json:"text,omitzero"`
	Database NotedPermissions `json:"database,omitzero"`
}

// CurrentPermissions returns o.Permissions, updated from the files as they are now.
func (o Original) CurrentPermissions() TablePermissions {
	permissions := o.Permissions
	hasText := o.Database == "" // o.Database is set only for a table that was migrated without a text.
	if hasText {
		permissions.Text = permissions.Text.updated(o.Path)
	}
	databaseName := cmp.Or(o.Database, o.IndexedAs) // An example is hash:/etc/postfix/virtual.
	permissions.Database = permissions.Database.updated(dbfile.FindFile(databaseName))
	return permissions
}
