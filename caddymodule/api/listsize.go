package api

import "encoding/json"

// maxListBytes bounds the JSON of a list. The node's memory budget does not, because rows repeat what the node
// stores once: pools share their members, and waits the holders that block them. Nor does a number of rows,
// because keys and notes can make a row many times larger than usual.
//
// Fifty busy pools of 64 members take about 3 MB. A [lane] builds twelve responses at once, each in several
// times the memory of its text, and they must fit beside the locks of a small node.
const maxListBytes = 4 << 20

// fitting returns the first rows that fit a response, and at least one if there is any. limit is the number
// of rows that the request allows. Beyond maxOrdinaryLimit the room grows with it, because only one such
// response is built at a time.
func fitting[T any](rows []T, limit int) []T {
	room := maxListBytes / maxOrdinaryLimit * max(limit, maxOrdinaryLimit)
	for i := range rows {
		room -= jsonBytes(&rows[i])
		if room < 0 && i > 0 {
			return rows[:i]
		}
	}
	return rows
}

// jsonBytes returns the size of a row in a JSON array. The encoder's line break stands for the comma.
func jsonBytes(row any) int {
	var size byteCounter
	_ = json.NewEncoder(&size).Encode(row) // The response types always marshal.
	return int(size)
}

// byteCounter is a writer that only counts.
type byteCounter int

func (c *byteCounter) Write(data []byte) (int, error) {
	*c += byteCounter(len(data))
	return len(data), nil
}
