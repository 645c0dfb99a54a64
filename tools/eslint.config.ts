// The rules of tools/tslint, which chooses the files and writes bin/tslint.json. Paths are relative to the top of the repository.
import js from '@eslint/js';
import reactHooks from 'eslint-plugin-react-hooks';
import { defineConfig } from 'eslint/config';
import path from 'node:path';
import tseslint from 'typescript-eslint';

const root = path.dirname(import.meta.dirname);
const typedBy = (project: string) => ({ parserOptions: { tsconfigRootDir: root, project } });

export default defineConfig(
  js.configs.recommended,
  tseslint.configs.recommendedTypeChecked,
  {
    files: ['**/*.{ts,tsx,mts,cts,js,jsx,mjs,cjs}'],
    languageOptions: typedBy('bin/tslint.json'),
    plugins: { 'react-hooks': { rules: reactHooks.rules } },
    rules: {
      // The plugin's other rules serve React's compiler, which the project does not use.
      'react-hooks/rules-of-hooks': 'error',
      'react-hooks/exhaustive-deps': 'error',
      '@typescript-eslint/no-unused-vars': ['error', { ignoreRestSiblings: true }],
      // Node's test runner awaits its tests and suites itself.
      '@typescript-eslint/no-floating-promises': [
        'error',
        { allowForKnownSafeCalls: [{ from: 'package', package: 'node:test', name: ['test', 'suite'] }] },
      ],
    },
  },
  { files: ['web/src/**/*.{ts,tsx}'], languageOptions: typedBy('web/tsconfig.json') },
  { files: ['sdk/src/**/*.ts'], languageOptions: typedBy('sdk/tsconfig.json') },
  { files: ['examples/next/**/*.{ts,tsx}'], languageOptions: typedBy('examples/next/tsconfig.json') },
  {
    // JavaScript cannot declare the types of its parameters, or the globals of the page in which a test runs code.
    files: ['**/*.{js,jsx,mjs,cjs}'],
    rules: {
      'no-undef': 'off',
      '@typescript-eslint/no-unsafe-argument': 'off',
      '@typescript-eslint/no-unsafe-assignment': 'off',
      '@typescript-eslint/no-unsafe-call': 'off',
      '@typescript-eslint/no-unsafe-member-access': 'off',
      '@typescript-eslint/no-unsafe-return': 'off',
    },
  },
);
