package adoptedfile

// The agent can watch the original file of a table, and then imports each of its changes. This file relates an original to the setting
// watch_file, which names either its text or its database:
//
//	watch_file = lists=/var/lib/mailman3/data/postfix_lmtp
//	watch_file = virtual=hash:/var/spool/postfix/plesk/virtual

import (
	"fmt"
	"path/filepath"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/postfix/dbfile"
)

// WatchSetting returns the value of watch_file for an original.
func WatchSetting(file api.AdoptedFile) string {
	word := file.Table + "=" + file.Path
	switch {
	case file.Database != "":
		word = file.Table + "=" + file.Database
	case file.Type == dict.TypeAliases:
		word = file.Type + ":" + word
	}
	if strings.ContainsAny(word, dict.Separators) {
		return "{" + word + "}"
	}
	return word
}

// IsWatchedAs reports whether the path in a watch_file names the text or the database of an original.
func IsWatchedAs(file api.AdoptedFile, path string) bool {
	if name, isDatabase := dbfile.ParseName(path); isDatabase {
		return path == file.Database || filepath.Clean(name.Map) == filepath.Clean(file.Path)
	}
	return filepath.Clean(path) == filepath.Clean(file.Path)
}

// LastingAccessAdvice says how to keep a private file readable for a user when new versions replace it. path is as in watch_file.
func LastingAccessAdvice(path, user string) string {
	if name, isDatabase := dbfile.ParseName(path); isDatabase && dict.DatabaseTypeOf(name.Type).IsRecreated {
		return fmt.Sprintf("every run of postmap removes that access, because it creates a new %s file with the group and mode of the "+
			"text; to make the access last, give the text %s the group of %s and the mode 640, unless a program needs its present group",
			name.Type, name.Map, user)
	}
	return fmt.Sprintf("that access is lost whenever a new file is renamed into place, as rsync does; to make it last, "+
		"let the deployment give the file the group of %s and the mode 640, unless a program needs its present group", user)
}

// CheckReadable returns an error unless this process can open a regular file at the path.
func CheckReadable(path string) error {
	file, err := openRegular(path)
	if err != nil {
		return err
	}
	return file.Close()
}
