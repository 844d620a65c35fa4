// The entry point: language, theme and session.
import { QueryClientProvider } from '@tanstack/react-query';
import { ConfigProvider } from 'antd';
import english from 'antd/es/locale/en_GB';
import chinese from 'antd/es/locale/zh_CN';
import { createRoot } from 'react-dom/client';
import { declareRareCharacters } from '../portal/rare_characters';
import { newQueryClient } from './api/client';
import './app.css';
import { Boundary } from './components/boundary';
import { ignoreSecondClicks } from './components/form';
import { SignedAdvice } from './components/signed_advice';
import { Uncopied } from './components/uncopied';
import { useText } from './i18n';
import { addNonceToNewStyles, nonce } from './nonce';
import { SessionGate } from './session/gate';

const MUTED = '#5c6873';
/** The library's own greys, red and tags have too little contrast. */
const THEME = {
  token: {
    colorPrimary: '#0b6a86', colorPrimaryBg: '#e8f3f6', colorLink: '#0b6a86', colorLinkHover: '#08506a', colorError: '#cf1322', colorErrorHover: '#a8071a',
    colorTextDescription: MUTED, colorTextTertiary: MUTED, colorTextPlaceholder: '#6b7680', fontFamily: 'inherit', motion: false,
  },
  components: {
    Alert: { withDescriptionPadding: '8px 12px', withDescriptionIconSize: 20 },
    Tag: { green7: '#237804', gold7: '#874d00', orange7: '#873800' },
  },
};
const sessionQueries = newQueryClient();

function Console() {
  const { t, language } = useText();
  return (
    <ConfigProvider
      csp={{ nonce }}
      theme={THEME}
      locale={language === 'zh' ? chinese : english}
      button={{ autoInsertSpace: false }}
      form={{ validateMessages: { required: t('required'), whitespace: t('required') } }}
    >
      <QueryClientProvider client={sessionQueries}>
        <Boundary><SessionGate /></Boundary>
        <SignedAdvice />
        <Uncopied />
      </QueryClientProvider>
    </ConfigProvider>
  );
}

addNonceToNewStyles();
declareRareCharacters();
ignoreSecondClicks();
createRoot(document.getElementById('root')!).render(<Console />);
