module.exports = {
  preset: 'ts-jest',
  testEnvironment: 'kvorum/testing/jest-environment',
  testEnvironmentOptions: { setup: './test/seed.ts' },
  testMatch: ['**/test/jest.test.ts'],
  testTimeout: 120_000, // for overloaded CI machines
};
