package adminapi

// PageOffset is the distance from a node's lock port to the port that init gives its status page.
const PageOffset = 10
