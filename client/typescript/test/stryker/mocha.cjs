// Hands the tests of node:test to Mocha. Stryker can then keep one process for all mutants, and run
// only the tests that reach each.

const { syncBuiltinESMExports } = require("node:module");
const nodeTest = require("node:test");

/** Mocha cannot see that a test in virtual time will never end. */
const TIMEOUT = 4000;

nodeTest.beforeEach = (hook) => beforeEach(() => hook());
nodeTest.test = (title, ...rest) => {
  it(title, async () => {
    nodeTest.mock.reset();
    await rest.at(-1)({ mock: nodeTest.mock });
  }).timeout(TIMEOUT);
};
syncBuiltinESMExports();
