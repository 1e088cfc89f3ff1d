package adopt

// A setting is a value that a migration gives to a place, besides replacing its tables.
type setting struct {
	place *Place
	value string
}

// mirrorSettings returns the settings that the mirrors need. values has the raw values of the places whose tables were replaced.
func (p *Plan) mirrorSettings(values map[*Place]string) []setting {
	return nil
}

// companionFiles returns the content of files by their names. Each is in the configuration directory while a setting names it.
func companionFiles() map[string]string {
	return nil
}
