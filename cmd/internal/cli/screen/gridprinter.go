package screen

// A GridPrinter prints a list as aligned columns with headings. The widths depend on all items, so it prints nothing before Finish.
type GridPrinter[T any] struct {
	screen  *Screen
	grid    *Grid
	cellsOf func(item T) []string
}

// NewGridPrinter returns a printer that makes a row of each item with cellsOf. The caller must call Finish.
func NewGridPrinter[T any](s *Screen, headings []string, cellsOf func(item T) []string) *GridPrinter[T] {
	return &GridPrinter[T]{
		screen:  s,
		grid:    NewGrid(headings...),
		cellsOf: cellsOf,
	}
}

// Print implements Printer.
func (p *GridPrinter[T]) Print(item T) error {
	var row []any
	for _, cell := range p.cellsOf(item) {
		row = append(row, cell)
	}
	p.grid.Add(row...)
	return nil
}

// Finish implements Printer. An empty list gets no headings.
func (p *GridPrinter[T]) Finish(listErr error) error {
	if len(p.grid.rows) > 1 {
		p.screen.PrintGrid(p.grid)
	}
	if listErr != nil {
		return listErr
	}
	return p.screen.OutputError()
}
