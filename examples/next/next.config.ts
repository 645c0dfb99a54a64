import type { NextConfig } from 'next';

const config: NextConfig = {
  turbopack: { root: import.meta.dirname },
  agentRules: false, // writes a file into the project
  experimental: { agentUpgrade: false }, // asks the network for a newer Next.js during the build
};

export default config;
