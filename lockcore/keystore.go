package lockcore

import "math/bits"

// keyStore keeps the keys of a slab. Each lies in a cell that is slightly larger, and cells of one size
// share a block. A key never moves, so effects can point at it.
//
// An allocation for each key would cost up to 40 bytes more, for its slice and the allocator's rounding.
// Each release would also leave garbage, which lets the heap grow to twice its size.
type keyStore struct {
	// blocks is indexed by block number, and vacant lists the numbers of freed blocks.
	blocks []*keyBlock
	vacant []uint32
	// shelves is indexed by the cell size divided by minCellStep.
	shelves []*keyShelf
	// bytes is the memory of all blocks.
	bytes int
}

// keyShelf lists the blocks of one cell size that have room.
type keyShelf struct {
	open []*keyBlock
	// empty is the only open block without keys, or nil. It is kept, so that locking and releasing one
	// key after another does not allocate.
	empty *keyBlock
}

type keyBlock struct {
	data []byte
	// free has a bit for each cell without a key.
	free             uint64
	number, cellSize uint32
	// place is the block's index in its shelf's open list, and used the number of its keys.
	place, used int32
}

// keyCell is the address of a cell: the number of its block times maxCells, plus its index there.
type keyCell uint32

const (
	// A block has as many cells as fit into blockBytes, but at least one and at most maxCells.
	blockBytes, maxCells = 2048, 64
	// blockOverhead is the memory of a keyBlock and of the pointers to it.
	blockOverhead = 64
	// Neighbouring cell sizes differ by a step within these bounds.
	minCellStep, maxCellStep = 4, 64
)

// cellSizeFor rounds a length up. There are eight sizes between two powers of two, if the bounds on the
// step allow that.
func cellSizeFor(length int) int {
	last := max(length-1, 0)
	step := 1 << bits.Len(uint(last)) / 16 //nolint:gosec // not negative
	step = min(max(step, minCellStep), maxCellStep)
	return last&^(step-1) + step
}

// key returns a stored key without copying it. The arguments are the results of add.
func (s *keyStore) key(cell keyCell, padding uint8) []byte {
	b := s.blocks[cell/maxCells]
	begin := uint32(cell%maxCells) * b.cellSize
	end := begin + b.cellSize - uint32(padding)
	return b.data[begin:end:end]
}

// add stores a copy of the key. padding is the number of unused bytes in its cell.
//
//nolint:gosec // the index is below maxCells, and the padding at most maxCellStep
func (s *keyStore) add(key []byte) (cell keyCell, padding uint8) {
	size := cellSizeFor(len(key))
	shelf := s.shelf(size)
	if len(shelf.open) == 0 {
		shelf.add(s.newBlock(size))
	}

	b := shelf.open[len(shelf.open)-1]
	at := bits.TrailingZeros64(b.free)
	copy(b.data[at*size:], key)
	b.free &^= 1 << at
	b.used++

	if b == shelf.empty {
		shelf.empty = nil
	}
	if b.free == 0 {
		shelf.remove(b)
	}
	return keyCell(b.number*maxCells + uint32(at)), uint8(size - len(key))
}

// remove frees a cell. Its key may be overwritten from now on.
func (s *keyStore) remove(cell keyCell) {
	b := s.blocks[cell/maxCells]
	shelf := s.shelves[b.cellSize/minCellStep]
	if b.free == 0 {
		shelf.add(b)
	}
	b.free |= 1 << (cell % maxCells)
	b.used--

	switch {
	case b.used > 0:
	case shelf.empty == nil:
		shelf.empty = b
	default:
		shelf.remove(b)
		s.freeBlock(b)
	}
}

func (s *keyStore) shelf(cellSize int) *keyShelf {
	i := cellSize / minCellStep
	for len(s.shelves) <= i {
		s.shelves = append(s.shelves, nil)
	}
	if s.shelves[i] == nil {
		s.shelves[i] = new(keyShelf)
	}
	return s.shelves[i]
}

//nolint:gosec // a key is shorter than 4 GiB, and a table has less than 2^26 blocks
func (s *keyStore) newBlock(cellSize int) *keyBlock {
	cells := min(max(blockBytes/cellSize, 1), maxCells)
	b := &keyBlock{data: make([]byte, cells*cellSize), free: 1<<cells - 1, cellSize: uint32(cellSize)}
	s.bytes += b.bytes()

	if last := len(s.vacant) - 1; last >= 0 {
		b.number = s.vacant[last]
		s.vacant = s.vacant[:last]
		s.blocks[b.number] = b
	} else {
		b.number = uint32(len(s.blocks))
		s.blocks = append(s.blocks, b)
	}
	return b
}

func (s *keyStore) freeBlock(b *keyBlock) {
	s.bytes -= b.bytes()
	s.blocks[b.number] = nil
	s.vacant = append(s.vacant, b.number)
}

func (b *keyBlock) bytes() int { return blockOverhead + len(b.data) }

func (s *keyShelf) add(b *keyBlock) {
	b.place = int32(len(s.open)) //nolint:gosec // see newBlock
	s.open = append(s.open, b)
}

func (s *keyShelf) remove(b *keyBlock) {
	last := len(s.open) - 1
	moved := s.open[last]
	moved.place = b.place
	s.open[b.place] = moved

	s.open[last] = nil
	s.open = s.open[:last]
}
