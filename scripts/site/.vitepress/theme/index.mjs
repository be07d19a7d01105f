// oxlint-disable-next-line import/no-unassigned-import -- Vite takes styles this way.
import './style.css';

export { default } from 'vitepress/theme-without-fonts';
